"""What `postrider init` writes for outgoing mail: DKIM signatures and return paths. The boxes of tests of delivery
have these settings (conftest.py), for the domain of the harness's senders."""

import functools
import pathlib
import subprocess
import tempfile

import yaml

DOMAIN = "src.example"
SELECTOR = "init"

# For the configuration of a test that needs them off.
UNSIGNED = {"dkim": {"also_sign_as": None, "keys": None}}
NO_RETURN_PATHS = {"feedback": {"verp": None, "keys": None, "forward_to": None}}
# For a shared box: a message with the field BULK keeps its envelope sender, and its recipients share a transaction.
NO_RETURN_PATHS_FOR_BULK = {"feedback": {"verp": {"classes": ["transactional", "normal"]}}}
BULK = "X-Class: bulk\r\n"


def is_return_path(address):
    return address.startswith("bounce-") and address.endswith(f"@bounces.{DOMAIN}")


@functools.cache
def run_init(postrider):
    """The folder in which init has written, and the text of each file. Making an RSA key is slow."""
    with tempfile.TemporaryDirectory() as folder:
        answers = ["--yes", "--hostname", "mx.test.example", "--domain", DOMAIN, "--selector", SELECTOR]
        made = subprocess.run(
            [postrider, "init", f"{folder}/postrider.yaml", *answers], capture_output=True, text=True, check=False
        )
        assert made.returncode == 0, made.stderr
        return folder, {path.name: path.read_text() for path in pathlib.Path(folder).iterdir()}


def install_all(postrider, folder):
    """Copies the key and the secret into a new folder, and returns the whole configuration."""
    origin, files = run_init(postrider)
    pathlib.Path(folder).mkdir()
    for name in files.keys() - {"postrider.yaml"}:
        path = pathlib.Path(folder, name)
        path.touch(0o600)
        path.write_text(files[name])
    return yaml.safe_load(files["postrider.yaml"].replace(origin, folder))


def install(postrider, folder):
    """Returns only the settings that use the key and the secret."""
    written = install_all(postrider, folder)
    return {section: written[section] for section in ("dkim", "feedback")}
