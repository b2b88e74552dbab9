conclave_library(conclave_client_recipes
  SOURCES cache.cc election.cc group.cc hold.cc key_watch.cc late_key.cc locks.cc membership.cc observer.cc place.cc queue.cc
    step_down.cc stop_request.cc
  APART released_constructors.cc
  DEPS conclave_client_core
  OWN fmt::fmt)
conclave_test(client_rounds_test SOURCES testing/rounds_test.cc DEPS conclave_client_recipes conclave_client_threads)
conclave_test(client_errors_test
  SOURCES testing/error_classes_test.cc APART testing/reconnect_test.cc testing/slow_members_test.cc
  DEPS conclave_client_config ONE_THREAD)
