# The C++ services of the gallery, as one program. Its sources are installed, so their includes must work outside this tree.
add_executable(conclave-gallery gallery_main.cc no_transaction.cc read_modify_write.cc registers_once.cc unfenced_write.cc)
target_include_directories(conclave-gallery PRIVATE .)
set_source_files_properties(gallery_main.cc PROPERTIES COMPILE_DEFINITIONS GALLERY_VERSION="${PROJECT_VERSION}")
target_link_libraries(conclave-gallery PRIVATE conclave_client_library)
add_dependencies(system_tests conclave-gallery)
