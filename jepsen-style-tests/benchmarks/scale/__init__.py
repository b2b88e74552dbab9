"""Large stores, constant churn and many watchers on a real member. The programs are `run.py`, `live_values.py` and `saturated_leases.py`."""
