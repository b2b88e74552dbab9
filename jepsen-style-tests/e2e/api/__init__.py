"""The server as its clients and operators see it: the API, TLS, authentication, backups and the console."""
