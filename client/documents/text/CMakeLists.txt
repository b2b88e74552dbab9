conclave_library(conclave_config_text
  SOURCES
    diff.cc document.cc duration.cc encoding.cc fault.cc format.cc json_fault.cc json_reader.cc key_values.cc overrides.cc profiles.cc
    yaml_events.cc yaml_reader.cc yaml_stream.cc
  APART edit/editors.cc edit/json_editor.cc edit/key_values_editor.cc edit/set_value.cc edit/toml_editor.cc edit/yaml_editor.cc
    edit/key_values_layers.cc edit/layers.cc edit/toml_layers.cc edit/yaml_dotted_keys.cc edit/yaml_layers.cc edit/yaml_tree.cc
    edit/key_order.cc edit/profile_plan.cc edit/yaml_writer.cc
  APART toml_reader.cc  # it configures toml++ with macros
  DEPS nlohmann_json::nlohmann_json absl::statusor
  OWN absl::cleanup absl::strings fmt::fmt yaml yaml-cpp)
conclave_test(config_text_test
  SOURCES diff_test.cc document_test.cc file_test.cc formats_test.cc overrides_test.cc yaml_test.cc edit/layers_test.cc edit/set_value_test.cc
  DEPS conclave_config_text ONE_THREAD)
