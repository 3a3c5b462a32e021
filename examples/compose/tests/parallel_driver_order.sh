#!/bin/sh
# Faults strike meanwhile, so a request may fail.
curl --silent --max-time 2 --data '{"cents": 500}' --output /dev/null http://api:8000/orders
sleep 0.5
