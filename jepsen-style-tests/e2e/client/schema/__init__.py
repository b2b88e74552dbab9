"""Our JSON Schema validator, compared with the public test suite and with another validator."""
