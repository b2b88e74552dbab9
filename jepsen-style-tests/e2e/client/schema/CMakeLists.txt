conclave_tools_folder()

# Schemas beside another program's judgement of them.
conclave_program(conclave-schema-judge SOURCES judge_main.cc DEPS conclave_config_schema)
conclave_script_test(schema_compared LABELS unit COMMAND compare_test.py $<TARGET_FILE:conclave-schema-judge>)
add_dependencies(unit_tests conclave-schema-judge)
