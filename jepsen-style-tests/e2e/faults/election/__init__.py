"""The scenario `election`: candidates in C++, C and Python under faults."""
