# A project of its own, which uses the installed library. Copy this folder to start a service.
cmake_minimum_required(VERSION 3.25)
project(ledger LANGUAGES CXX)

find_package(conclave REQUIRED)
find_package(SQLite3 REQUIRED)

add_executable(ledger ledger.cpp)
target_link_libraries(ledger PRIVATE conclave::client SQLite::SQLite3)
