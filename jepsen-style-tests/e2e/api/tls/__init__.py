"""TLS on every listener, with our clients and with other programs."""
