# The compiler and the libraries of the test packaging_conda. Raise the versions when conda-forge has newer ones.
channels:
  - conda-forge
dependencies:
  - gxx=16.2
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
  # for the tests
  - gmock
  - gtest
