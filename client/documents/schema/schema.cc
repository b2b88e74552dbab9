#include "client/documents/schema/schema.h"

#include "client/documents/schema/checker.h"
#include "client/documents/schema/compiler.h"
#include "client/documents/schema/node.h"

namespace conclave::config {

class Schema::Impl {
 public:
  explicit Impl(nlohmann::json schema) : schema_(std::move(schema)) {}

  absl::Status Compile() { return SchemaCompiler(graph_).Compile(schema_); }
  const SchemaNode& root() const { return graph_.nodes.front(); }

 private:
  const nlohmann::json schema_;  // the graph refers to it
  SchemaGraph graph_;
};

absl::StatusOr<Schema> Schema::Compile(const nlohmann::json& schema) {
  auto impl = std::make_shared<Impl>(schema);
  if (absl::Status status = impl->Compile(); !status.ok()) return status;
  return Schema(std::move(impl));
}

std::vector<SchemaFault> Schema::Check(const nlohmann::json& value, std::size_t* steps) const {
  SchemaChecker checker;
  std::vector<SchemaFault> faults = checker.Check(impl_->root(), value);
  if (steps != nullptr) *steps += checker.used();
  return faults;
}

}  // namespace conclave::config
