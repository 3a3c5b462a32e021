#!/bin/sh
# This runs during the faults, so the request may fail.
curl --silent --max-time 2 --data '{"cents": 500}' --output /dev/null http://api:8000/orders
sleep 0.5
