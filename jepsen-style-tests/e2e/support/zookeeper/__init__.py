"""A client, clusters and a reference server for the tests that speak ZooKeeper's protocol."""
