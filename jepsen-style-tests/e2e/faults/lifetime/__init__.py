"""The scenario `lifetime`: one production cluster under all its users, through everything that operators do to it."""
