// Raises the revision of a running store, and finds the revisions that raises have skipped. A
// skipped revision has no events, and reads like the last revision before it. Main event loop.
#pragma once

#include <cstdint>

#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/key_space.h"

namespace conclave::kv {

// Raises the revision to `revision`, or one further if the marker (raise_marker.h) needs that.
// Changes nothing if the store has reached `revision`.
void SkipToRevision(int64_t revision, KeySpace* keys, Lessor* lessor);

// Returns the revision that is `count` revisions before the newest, not counting skipped ones.
// Must not be called while a batch is being applied.
int64_t CountBack(const KeySpace& keys, int64_t count);

}  // namespace conclave::kv
