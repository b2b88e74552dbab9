"""Starts of real members as people and service managers make them."""
