// Writes while the members take snapshots, and need seconds to remove each old file.

package main

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/client/v3"
)

// etcd looks for old files every 30 s. This leaves it the time for three removals.
const removingTime = 40 * time.Second

var slowRemovals = slowDisk{calls: "unlink,unlinkat", delay: 3 * time.Second}

// A snapshot about every second leaves more old files than the members can remove.
var frequentSnapshots = []string{"--snapshot-count", "40"}

// writeDuringRemovals counts the puts that cannot have waited for a removal.
func writeDuringRemovals(ctx context.Context, started *cluster, client *clientv3.Client) (puts, []figure, error) {
	stopWriter := startWriter(ctx, client)
	err := sleep(ctx, removingTime)
	written := stopWriter()
	if err != nil {
		return written, nil, err
	}
	// A put needs a majority, so one that falls within a removal at each member has passed one.
	passing := slices.Clone(written.answered)
	for _, trace := range started.traces {
		removals, err := slowRemovals.heldCalls(trace)
		if err != nil {
			return written, nil, err
		}
		passing = slices.DeleteFunc(passing, func(put period) bool {
			return !slices.ContainsFunc(removals, func(removal period) bool { return removal.contains(put) })
		})
	}
	return written, []figure{expectAtLeast(1, "puts while all members remove", len(passing))}, nil
}
