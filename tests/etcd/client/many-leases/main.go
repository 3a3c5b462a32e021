// Keeps 5,000 leases alive with etcd's own client, on one stream, while the members are far apart or
// their syncs are slow. Prints a line for each situation, and ends with 1 if a lease was lost.
//
// The arguments are the server's command, so etcd itself can be measured too. Slow syncs need strace.
//
//	go run . quorate serve
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	leaseCount = 5000
	ttlSeconds = 10
	// A lease that was granted last ends within this time, unless it is renewed twice.
	holdTime = 2 * ttlSeconds * time.Second
	// With slow syncs, fewer would take longer than the test itself.
	concurrentGrants = 250
)

type situation struct {
	name      string
	roundTrip time.Duration
	syncTime  time.Duration
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: many-leases SERVER [ARGUMENT…]")
		os.Exit(2)
	}
	status := 0
	for _, situation := range []situation{
		{name: "members 30 ms apart", roundTrip: 30 * time.Millisecond},
		{name: "syncs of 200 ms", syncTime: 200 * time.Millisecond},
	} {
		for _, role := range []string{"leader", "follower"} {
			lost, err := try(os.Args[1:], situation, role == "leader")
			if err != nil {
				fmt.Fprintf(os.Stderr, "%s, at the %s: %v\n", situation.name, role, err)
				os.Exit(1)
			}
			fmt.Printf("%s, at the %s: %d of %d leases lost\n", situation.name, role, lost, leaseCount)
			if lost > 0 {
				status = 1
			}
		}
	}
	os.Exit(status)
}

// try returns how many leases the client has given up, or the cluster has ended.
func try(server []string, situation situation, atLeader bool) (int, error) {
	cluster, err := startCluster(server, situation)
	defer cluster.stop()
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	client, err := connect(ctx, cluster.clientURLs, atLeader)
	if err != nil {
		return 0, err
	}
	defer client.Close()

	failures := make(chan error, concurrentGrants+1)
	go func() { failures <- write(ctx, client) }()
	var asked, givenUp atomic.Int64
	var granting sync.WaitGroup
	for range concurrentGrants {
		granting.Add(1)
		go func() {
			defer granting.Done()
			for asked.Add(1) <= leaseCount {
				if err := hold(ctx, client, &givenUp); err != nil {
					failures <- err
					return
				}
			}
		}()
	}
	granting.Wait()
	select {
	case err := <-failures:
		return 0, err
	case <-time.After(holdTime):
	}
	left, err := client.Leases(ctx)
	if err != nil {
		return 0, fmt.Errorf("lists the leases: %w", err)
	}
	return max(int(givenUp.Load()), leaseCount-len(left.Leases)), nil
}

// connect waits for a leader, and returns a client of only that member, or of only another one.
func connect(ctx context.Context, urls []string, atLeader bool) (*clientv3.Client, error) {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		url := urls[attempt%len(urls)]
		config := clientv3.Config{Endpoints: []string{url}, DialTimeout: ttlSeconds * time.Second, Logger: zap.NewNop()}
		client, err := clientv3.New(config)
		if err != nil {
			return nil, err
		}
		status, err := client.Status(ctx, url)
		if err == nil && status.Leader != 0 && (status.Leader == status.Header.MemberId) == atLeader {
			if _, err := client.Put(ctx, "load", "first"); err == nil {
				return client, nil
			}
		}
		client.Close()
		time.Sleep(100 * time.Millisecond)
	}
	return nil, fmt.Errorf("finds no leader: %w", ctx.Err())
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

// write keeps the disks busy, on the connection that has the renewals.
func write(ctx context.Context, client *clientv3.Client) error {
	for {
		if _, err := client.Put(ctx, "load", "value"); err != nil {
			return fmt.Errorf("puts: %w", err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
