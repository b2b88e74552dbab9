// The installed form of this header rejects any Abseil but the one that libconclave was built with
// (packaging/abseil_check.h.in). This form is empty, because a build from source compiles the
// library and the program with the same Abseil.
#pragma once
