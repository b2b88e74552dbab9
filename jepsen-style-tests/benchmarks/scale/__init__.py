"""Large stores, constant churn and many watchers on a real member. The programs are `one_member.py`, `live_values.py` and `saturated_leases.py`."""
