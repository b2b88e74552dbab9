// What has changed between two texts, line by line, for people who are about to publish one. Pure
// function, any thread.
#pragma once

#include <string>
#include <string_view>

namespace conclave::config {

// A unified diff with three lines of context, which `patch` applies; empty if the texts are equal.
// It takes time in proportion to the texts, so where thousands of lines have changed it may show
// more of them than it must. The lines are as they stand: who shows them on a terminal escapes what
// would steer it.
std::string DiffLines(std::string_view before, std::string_view after, std::string_view before_name,
                      std::string_view after_name);

}  // namespace conclave::config
