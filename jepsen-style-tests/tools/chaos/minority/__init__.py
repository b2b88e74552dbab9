"""The parts of the scenario `minority`."""
