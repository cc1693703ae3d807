"""How a content reaches the deliverer: up to 256 KiB with its job, above that in pieces that are asked for."""
from harness.smtp import mail


def test_real_mail_comes_with_its_job(box):
    box.start()
    asked = lambda: box.admin("deliverer").metrics().sum("postrider_delivery_body_chunks_total")
    for kilobytes, pieces in ((10, False), (75, False), (200, False), (300, True)):
        rcpt, text = f"m{kilobytes}@dest.example", f"{kilobytes:07} octet\r\n" * (kilobytes * 64)
        box.submit(rcpt, content=mail(rcpt, text))
        assert box.sink.one(rcpt).content.endswith(text.encode()), kilobytes
        assert (asked() > 0) == pieces, kilobytes
