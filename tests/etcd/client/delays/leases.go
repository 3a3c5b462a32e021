// Keeps 5,000 leases alive on one stream, as etcd's client does.

package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
)

const (
	leaseCount = 5000
	ttlSeconds = 10
	// A lease that was granted last ends within this time, unless it is renewed twice.
	holdTime = 2 * ttlSeconds * time.Second
	// With slow syncs, fewer would take longer than the test itself.
	concurrentGrants = 250
)

var slowSyncs = slowDisk{calls: "fsync,fdatasync", delay: 200 * time.Millisecond}

// keepLeases counts the leases that the client has given up, or the cluster has ended.
func keepLeases(ctx context.Context, _ *cluster, client *clientv3.Client) (puts, []figure, error) {
	var givenUp atomic.Int64
	stopWriter := startWriter(ctx, client)
	err := grantAll(ctx, client, &givenUp)
	if err == nil {
		err = sleep(ctx, holdTime)
	}
	written := stopWriter()
	if err != nil {
		return written, nil, err
	}
	left, err := client.Leases(ctx)
	if err != nil {
		return written, nil, fmt.Errorf("lists the leases: %w", err)
	}
	lost := max(int(givenUp.Load()), leaseCount-len(left.Leases))
	return written, []figure{expectNone("leases lost", lost)}, nil
}

func grantAll(ctx context.Context, client *clientv3.Client, givenUp *atomic.Int64) error {
	var asked atomic.Int64
	results := make(chan error, concurrentGrants)
	for range concurrentGrants {
		go func() {
			var err error
			for err == nil && asked.Add(1) <= leaseCount {
				err = hold(ctx, client, givenUp)
			}
			results <- err
		}()
	}
	for range concurrentGrants {
		if err := <-results; err != nil {
			return err
		}
	}
	return nil
}

// hold grants a lease, and has the client renew it.
func hold(ctx context.Context, client *clientv3.Client, givenUp *atomic.Int64) error {
	lease, err := client.Grant(ctx, ttlSeconds)
	if err != nil {
		return fmt.Errorf("grants: %w", err)
	}
	renewals, err := client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return fmt.Errorf("renews: %w", err)
	}
	go func() {
		for range renewals {
		}
		givenUp.Add(1)
	}()
	return nil
}
