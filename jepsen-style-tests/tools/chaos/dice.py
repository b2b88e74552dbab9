"""Random choices that are the same for a seed, whatever the version of Python."""

import random
from typing import Sequence, TypeVar

T = TypeVar("T")


class Dice:
    """Uses `random()` alone: of the generator's other methods Python does not promise the same numbers for ever."""

    def __init__(self, seed: int):
        self._random = random.Random(seed)

    def chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def between(self, low: float, high: float) -> float:
        return low + (high - low) * self._random.random()

    def pick(self, items: Sequence[T]) -> T:
        return items[int(self._random.random() * len(items))]

    def some(self, items: Sequence[T], count: int) -> list[T]:
        """So many different ones, in any order."""
        left = list(items)
        return [left.pop(int(self._random.random() * len(left))) for _ in range(count)]
