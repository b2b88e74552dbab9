// Paths of files in the checkout, for tests that read pages, golden files or sources. Only
// source_path.cc is compiled with the checkout's path, so that clones at different paths share the
// tests' objects in ccache. Link conclave_source_path. Tests only.
#pragma once

#include <string>
#include <string_view>

namespace conclave {

// Returns the absolute path for a path that is relative to the repository's root. The test scripts
// look for this symbol to find the programs whose results depend on the checkout.
std::string SourcePath(std::string_view relative);

}  // namespace conclave
