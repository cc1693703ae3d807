"""junit_counts.py NAME FILE: prints 'passed failed skipped' for a JUnit file of ctest or pytest, then lines for the
summary. junit_counts.py --why FILE: prints a few lines about each failure."""
import collections
import re
import sys
import xml.etree.ElementTree as ET


def pytest_id(case):
    """classname is the module's path with dots, for a test in a class with the class's name behind."""
    folder, found, rest = case.get("classname", "").partition("test_")
    if not found or case.get("status"):
        return case.get("name")
    file, *classes = (found + rest).split(".")
    return "::".join([folder.replace(".", "/") + file + ".py", *classes, case.get("name")])


def why(case):
    """pytest marks the assertion with E and ends with its place.
    Of a C program's output, the lines of cmocka and the sanitizers, or else the last."""
    text = "\n".join(part.text or "" for part in case if part.tag in ("failure", "error", "system-out"))
    lines = [line.rstrip() for line in text.splitlines() if line.strip()]
    marked = [
        line for line in lines if re.search(r"^E  +\S|ERROR|\[ +LINE +]|runtime error:|SUMMARY:|Assertion `", line)
    ] or lines[-4:]
    report = [line for line in lines if re.search(r"Sanitizer: |\bby (main )?thread|\s#[0-3] ", line)]
    if any("SUMMARY:" in line for line in report):
        return "\n".join("    " + " ".join(line.split())[:200] for line in report[:14])
    places = [line for line in lines if re.match(r"\S*test_\w+\.py:\d+:", line)]
    return "\n".join(
        "    " + line[:240] for line in places[-1:] + (marked if len(marked) <= 5 else marked[:3] + marked[-2:])
    )


def outcomes(path):
    """Test -> None if it passed, else ("failed" or "skipped", why). pytest reports an error in a fixture as a second
    case."""
    out = {}
    for case in ET.parse(path).getroot().iter("testcase"):
        skip = case.find("skipped")
        if (
            case.find("failure") is not None
            or case.find("error") is not None
            or case.get("status") in ("fail", "notrun")
        ):
            out[pytest_id(case)] = ("failed", why(case))
        else:
            out.setdefault(pytest_id(case), None if skip is None else ("skipped", skip.get("message", "")))
    return out


def main(name, path):
    first = outcomes(path)
    if not first:
        sys.exit("no test in " + path)
    failed = [test for test, outcome in first.items() if outcome and outcome[0] == "failed"]
    if name == "--why":
        sys.stdout.writelines(f"--- {test}\n{first[test][1]}\n" for test in failed)
        return
    skipped = collections.Counter(outcome[1] for outcome in first.values() if outcome and outcome[0] == "skipped")
    print(len(first) - len(failed) - skipped.total(), len(failed), skipped.total())
    for test in failed:
        print(f"FAILED {name}: {test}")
    for reason, n in skipped.items():
        print(f"SKIPPED {name}: {n}: {' '.join(reason.split())}")


main(*sys.argv[1:])
