"""What is measured: the rows of docs/reference/performance.md, each a load on a fresh cluster, and the figures that it is for."""

import dataclasses

from benchmarks.sized import Dataset


@dataclasses.dataclass(frozen=True)
class Figure:
    """One figure of a row. A ratio says how many times better Conclave is than etcd in the same run; a bound is on
    Conclave's own figure. `key` names it in what a measurement returns. With `or_reference` the bound is the larger
    of `at_most` and etcd's figure."""

    key: str
    unit: str
    lower_is_better: bool = False
    ratio_at_least: float | None = None
    at_most: float | None = None
    or_reference: bool = False
    at_least: float | None = None


@dataclasses.dataclass(frozen=True)
class Row:
    """`kind` is the way of measuring (see measure.py), `arguments` are conclave-bench's. A row with a `dataset` loads
    it first, and runs with revision compaction."""

    name: str
    members: int
    figures: tuple[Figure, ...]
    arguments: tuple[str, ...] = ()
    kind: str = "load"
    dataset: Dataset | None = None


def _rate(ratio: float | None, unit: str = "/s") -> Figure:
    return Figure("ops_per_s", unit, ratio_at_least=ratio)


def _cpu(at_most: float | None) -> Figure:
    return Figure("server_cpu_us_per_op", "us CPU", lower_is_better=True, at_most=at_most)


def _p50(ratio: float) -> Figure:
    return Figure("p50_us", "us p50", lower_is_better=True, ratio_at_least=ratio)


def _device(ratio: float) -> Figure:
    return Figure("device_bytes_per_op", "device bytes", lower_is_better=True, ratio_at_least=ratio)


KIB = 1024
RANGES_OF_500 = ("--op=range", "--filled", "--range-keys=500", "--outstanding=4")
GAP = Figure("longest_gap_ms", "ms longest gap", lower_is_better=True, at_most=150, or_reference=True)


def _sized_puts(name: str, members: int, dataset: Dataset, ratio: float, outstanding: int = 64) -> Row:
    written = Figure("device_bytes_per_value_byte", "device B/B", lower_is_better=True,
                     at_most=2.6 if dataset.value_bytes >= 4 * KIB else None)
    dirtied = Figure("dirtied_bytes_per_value_byte", "dirtied B/B", lower_is_better=True)
    return Row(name, members, (_rate(ratio), _cpu(None), GAP, written, dirtied),
               ("--op=put", f"--outstanding={outstanding}"), dataset=dataset)


ROWS = (
    Row("put-1-64", 1, (_rate(3.5), _cpu(14), _device(2)), ("--op=put", "--outstanding=64")),
    Row("put-1-512", 1, (_rate(4.5), _cpu(11)), ("--op=put", "--outstanding=512")),
    Row("put-3-64", 3, (_rate(5), _cpu(45)), ("--op=put", "--outstanding=64")),
    Row("put-3-512", 3, (_rate(6), _cpu(30)), ("--op=put", "--outstanding=512")),
    Row("get-3-64", 3, (_rate(6), _cpu(12)), ("--op=range", "--outstanding=64")),
    Row("serializable-get-3-64", 3, (_rate(6), _cpu(6)), ("--op=range", "--serializable", "--outstanding=64")),
    Row("txn-1-64", 1, (_rate(8), _cpu(None)), ("--op=txn", "--outstanding=64")),
    Row("txn-3-64", 3, (_rate(8), _cpu(None)), ("--op=txn", "--outstanding=64")),
    Row("put-1-1", 1, (_p50(1.8), _device(1)), ("--op=put", "--outstanding=1")),
    Row("put-3-1", 3, (_p50(2),), ("--op=put", "--outstanding=1")),
    Row("watch-1000-1", 1, (_rate(3, "events/s"), _cpu(1)), ("--op=watch", "--outstanding=1", "--connections=10")),
    Row("watch-1000-8", 1, (_rate(3, "events/s"), _cpu(1)), ("--op=watch", "--outstanding=8", "--connections=10")),
    Row("keepalive-10000", 1, (_rate(5), _cpu(None)), ("--op=keepalive", "--outstanding=64")),
    Row("production-put-3-64", 3, (_rate(None), _cpu(None)), ("--op=put", "--outstanding=64"), kind="production"),
    Row("load-1m", 1, (Figure("seconds", "s", lower_is_better=True, ratio_at_least=4),),
        ("--op=put", "--outstanding=512", "--sequential", "--key-space=1000000", "--ops=1000000", "--warm-up=0")),
    Row("kill-leader", 3, (Figure("gap_median_ms", "ms median", lower_is_better=True, at_most=300),
                           Figure("gap_worst_ms", "ms worst", lower_is_better=True, at_most=1000)),
        ("--op=put", "--outstanding=64", "--timeout=0.25"), kind="kill"),
    Row("idle-3", 3, (Figure("core_percent", "% of a core", lower_is_better=True, at_most=1),), kind="idle"),
    _sized_puts("put-256b-1", 1, Dataset(2_000_000, 256), ratio=4),
    _sized_puts("put-1k-1", 1, Dataset(500_000, KIB), ratio=3.5),
    _sized_puts("put-4k-1", 1, Dataset(150_000, 4 * KIB), ratio=3),
    _sized_puts("put-4k-3", 3, Dataset(150_000, 4 * KIB), ratio=2.5),
    _sized_puts("put-32k-1", 1, Dataset(20_000, 32 * KIB), ratio=1.5),
    _sized_puts("put-512k-1", 1, Dataset(1_000, 512 * KIB), ratio=1.5, outstanding=8),
    Row("range-4k-1", 1, (_rate(2), _cpu(None), GAP), RANGES_OF_500, dataset=Dataset(150_000, 4 * KIB)),
    Row("range-4k-scattered-1", 1, (_rate(2), _cpu(None), GAP), RANGES_OF_500,
        dataset=Dataset(150_000, 4 * KIB, scattered=True)),
)
