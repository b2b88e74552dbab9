conclave_library(conclave_config_schema
  SOURCES
    bundle.cc checker.cc compiler.cc index.cc keywords.cc metaschema.cc path.cc pattern.cc pattern_syntax.cc schema.cc secret_edits.cc
    secret_finder.cc secret_spans.cc secrets.cc similar.cc uri.cc values.cc warnings.cc
  DEPS nlohmann_json::nlohmann_json absl::statusor
  OWN absl::strings conclave_base conclave_config_text fmt::fmt pcre2-8 re2::re2)
conclave_test(config_schema_test
  SOURCES bundle_test.cc drafts_test.cc pattern_test.cc schema_test.cc secret_edits_test.cc secrets_test.cc
  DEPS conclave_config_schema fmt::fmt
  ONE_THREAD)
