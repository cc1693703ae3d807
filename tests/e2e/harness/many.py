"""Many messages at once."""



def submit_many(box, domain, n, prefix="u"):
    with box.smtp() as c:
        for i in range(n):
            c.message("s@src.example", f"{prefix}{i}@{domain}", b"Subject: x\r\n\r\n" + b"y" * 70 + b"\r\n")
