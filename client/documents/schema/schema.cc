#include "client/documents/schema/schema.h"

#include "client/documents/schema/checker.h"
#include "client/documents/schema/compiler.h"
#include "client/documents/schema/node.h"

namespace conclave::config {

class Schema::Impl {
 public:
  explicit Impl(nlohmann::json schema) : schema_(std::move(schema)) {}

  absl::Status Compile() { return SchemaCompiler(graph_).Compile(schema_); }
  const SchemaGraph& graph() const { return graph_; }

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
  std::vector<SchemaFault> faults = checker.Check(graph(), value, shows_secrets_);
  if (steps != nullptr) *steps += checker.used();
  return faults;
}

Schema Schema::ShowingSecrets() const {
  Schema schema = *this;
  schema.shows_secrets_ = true;
  return schema;
}

const SchemaGraph& Schema::graph() const { return impl_->graph(); }

}  // namespace conclave::config
