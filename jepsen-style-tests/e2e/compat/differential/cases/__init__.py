"""What is asked of both clusters: a topic a file, each with its CASES. One that says BY_NAME runs only then."""
