conclave_library(conclave_health SOURCES check.cc quorum.cc rules.cc staleness.cc DEPS fmt::fmt)
