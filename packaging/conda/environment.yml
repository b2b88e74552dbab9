# The tools and libraries for a machine without Debian's packages (scripts/install-deps --conda), and for the test packaging_conda.
# Raise the versions when conda-forge has newer ones.
channels:
  - conda-forge
dependencies:
  - gxx=16.2
  - ccache
  - cmake
  - ninja
  - pkg-config
  # for conclave::core
  - libgrpc=1.83
  - libprotobuf=7.35
  - libabseil=20260526
  - fmt=12
  - openssl
  - zlib
  # for conclave::client
  - nlohmann_json
  - pcre2
  - tomlplusplus
  - yaml
  - yaml-cpp
  # for the server and the tools
  - cli11
  - jemalloc
  - krb5
  - leveldb
  - libcurl
  - libnghttp2
  - libxcrypt
  - pugixml
  - snappy
  - spdlog>=1.15
  - xxhash
  # for the tests
  - gmock
  - gtest
  - python
  - pyyaml
