# Schemas beside another program's judgement of them.
conclave_program(conclave-schema-judge SOURCES judge_main.cc DEPS conclave_config_schema)
add_dependencies(unsanitized_tests conclave-schema-judge)
