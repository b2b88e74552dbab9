"""Tests of the container image and the Helm chart, on a real control plane with a stand-in for the kubelet."""
