"""What no good client sends: each must be refused or borne, and nobody else may notice. `survival.py` is the program."""
