"""The web console, and the routes that serve it."""
