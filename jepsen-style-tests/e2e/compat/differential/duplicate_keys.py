"""Transactions that write a key twice: by the rule, and by what the reference makes of it, which overlooks some."""

Span = tuple[bytes, bytes]


class Duplicate(Exception):
    """The reference refuses the transaction."""


def writes_a_key_twice(message) -> bool:
    """Whether a key is put that another operation writes as well, unless only one of the two can be carried out."""
    writes = [write for name in ("success", "failure") for write in _writes(getattr(message, name), (name,))]
    puts = [(path, span[0]) for path, span, is_put in writes if is_put]
    return any(_contains(span, key) and path != other and not _exclude(path, other) for path, key in puts for other, span, _ in writes)


def reference_refuses(message) -> bool:
    """Whether etcd 3.4 finds a duplicate key."""
    try:
        for branch in (message.success, message.failure):
            _reference_puts(branch)
    except Duplicate:
        return True
    return False


def _writes(operations, path: tuple):
    """Each put and delete: its path (branches and places in them by turns), its keys, whether it is a put."""
    for place, op in enumerate(operations):
        here = (*path, place)
        if op.HasField("request_put"):
            yield here, (op.request_put.key, b""), True
        elif op.HasField("request_delete_range"):
            yield here, (op.request_delete_range.key, op.request_delete_range.range_end), False
        elif op.HasField("request_txn"):
            for name in ("success", "failure"):
                yield from _writes(getattr(op.request_txn, name), (*here, name))


def _exclude(a: tuple, b: tuple) -> bool:
    """Whether they part at a branch."""
    differing = next(i for i in range(len(a)) if a[i] != b[i])
    return differing % 2 == 0


def _contains(span: Span, key: bytes) -> bool:
    begin, end = span
    if not end:
        return key == begin
    return key >= begin and (end == b"\x00" or key < end)


def _reference_puts(operations) -> tuple[set[bytes], list[Span]]:
    """What a branch puts and deletes, put together in etcd's order."""
    deletes = [(op.request_delete_range.key, op.request_delete_range.range_end) for op in operations if op.HasField("request_delete_range")]
    puts: set[bytes] = set()

    def add(key: bytes, exclusive: set[bytes]) -> None:
        deleted = any(key == begin if not end else begin <= key < end for begin, end in deletes)
        if deleted or (key in puts and key not in exclusive):
            raise Duplicate
        puts.add(key)

    for op in operations:
        if not op.HasField("request_txn"):
            continue
        (success, deleted), (failure, deleted_else) = map(_reference_puts, (op.request_txn.success, op.request_txn.failure))
        for key in success:
            add(key, set())
        for key in failure:
            add(key, success)
        deletes += deleted + deleted_else
    for op in operations:
        if op.HasField("request_put"):
            add(op.request_put.key, set())
    return puts, deletes
