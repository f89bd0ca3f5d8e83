# shellcheck shell=bash

# await_dog returns when the cluster knows the robot's will. On a busy machine, that takes longer than the page sleeps.
await_dog() { eventually is_connected dog; }
