// The installed form of this header rejects any Abseil but the one that libconclave was built with
// (packaging/abseil_check.h.in). This form checks nothing, because a build from source compiles
// the library and the program with the same Abseil.
#pragma once

// Debian 12's Abseil includes <ciso646>, which has a #warning since GCC 15. That would break a
// program that uses -Werror, so the public headers include this one before any of Abseil's.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wcpp"
#include "absl/base/config.h"
#pragma GCC diagnostic pop
