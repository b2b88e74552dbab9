"""Small services on libraries with published bugs, and their corrected twins."""
