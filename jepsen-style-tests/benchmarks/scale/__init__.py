"""Scenarios that check the bounds of large values on real members: `live_values.py` and `saturated_leases.py`."""
