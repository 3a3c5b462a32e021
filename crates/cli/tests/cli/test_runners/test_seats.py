from threading import Thread


def book(sold: list[str], name: str) -> None:
    if len(sold) == 0:
        sold.append(name)


def test_last_seat() -> None:
    sold: list[str] = []
    threads = [Thread(target=book, args=(sold, name)) for name in ("Ada", "Bob")]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(sold) == 1, "the last seat was sold twice"
