// How JsonLogic compares and converts values, which is how JavaScript does it. Pure functions, any
// thread.
#pragma once

#include <compare>
#include <string>
#include <string_view>

#include "conclave/flags.h"

namespace conclave::flags {

// False are null, false, 0, "" and the empty list.
bool IsTruthy(const FlagValue& value);

// `==`: 1 equals "1" and true, null only null; two lists or structures are never equal.
bool AreLooselyEqual(const FlagValue& a, const FlagValue& b);
// `===`: without conversions.
bool AreStrictlyEqual(const FlagValue& a, const FlagValue& b);
// Two texts by their characters, all else as numbers; unordered if one is none.
std::partial_ordering Compare(const FlagValue& a, const FlagValue& b);

// Returns true for an integer or a double.
bool IsNumber(const FlagValue& value);
// Converts as JavaScript's Number does: null and "" are 0, true is 1, "3 kg" is NaN.
double NumberOf(const FlagValue& value);
// Converts as parseFloat does: null, "" and true are NaN, "3 kg" is 3.
double LeadingNumberOf(const FlagValue& value);
// Returns an integer if the number is whole and exact, and a double otherwise.
FlagValue NumberValue(double number);

// Returns `length` characters of UTF-8 from `start` on. Negative numbers count from the end.
std::string_view Substring(std::string_view text, double start, double length);

// 1.0 is "1", null "", [1, 2] "1,2".
std::string TextOf(const FlagValue& value);

}  // namespace conclave::flags
