// Reads a JSON Schema from files, as the one self-contained JSON text that the store holds.
// Nothing is fetched from the network. Throws Failure.
#pragma once

#include <string>
#include <vector>

namespace conclave::ctl {

// Returns the schema in `path` ("-" is the standard input). A self-contained JSON file is returned
// unchanged. YAML and JSON with comments are converted, and the files that the schema refers to
// are embedded. `refs` holds the values of --ref: URI=FILE, URI=FOLDER, FILE or FOLDER. Prints
// warnings about the keywords that are ignored.
std::string ReadSchemaFile(const std::string& path, const std::vector<std::string>& refs = {});

inline constexpr char kRefHelp[] =
    "a schema that $ref names: URI=FILE, URI=FOLDER, FILE or FOLDER; may be repeated";

}  // namespace conclave::ctl
