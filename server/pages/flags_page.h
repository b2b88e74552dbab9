// flags.md, made from the table of flags (server/config/flags.h). Tests only: pages_test.cc
// holds the page against it. A pure function.
#pragma once

#include <string>

namespace conclave::server {

std::string FlagsPage();

}  // namespace conclave::server
