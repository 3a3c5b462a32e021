package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	burstSize = 16
	// Long enough for a cluster to finish a burst.
	silence         = 30 * time.Millisecond
	randomPerSecond = 500
	freshnessRounds = 30
	// Each of the two followers then has no reader for over a second.
	pauseBetweenReads = 600 * time.Millisecond
)

func (m *member) putSmall(ctx context.Context, number int) (*pb.PutResponse, error) {
	return pb.NewKVClient(m.user).Put(ctx, &pb.PutRequest{Key: key(number % objectCount), Value: make([]byte, 256)})
}

// Puts at the leader. A policy that suits steady clients may delay those that come at other times.
func arrivals(c *cluster) {
	leader, _ := c.leader()
	put := func(ctx context.Context, _, number int) error { return errorOf(leader.putSmall(ctx, number)) }
	for _, inFlight := range []int{1, 2, 4, 16} {
		c.saturated(fmt.Sprintf("put, %d in flight", inFlight), inFlight, put)
	}
	// Both servers get the same arrivals.
	random := rand.New(rand.NewPCG(1, 1))
	c.openLoop("put, random", func(int) float64 { return random.ExpFloat64() / randomPerSecond }, put)
	c.bursts(put)
}

// Bursts and single puts take turns, with silence between them.
func (c *cluster) bursts(put request) {
	ctx, cancel := context.WithTimeout(context.Background(), *duration+5*time.Minute)
	defer cancel()
	atOnce := func(count int) []time.Duration {
		time.Sleep(silence)
		latencies := make([]time.Duration, count)
		begun := time.Now()
		var all sync.WaitGroup
		for client := range count {
			all.Go(func() {
				must("put at "+c.name, put(ctx, client, client))
				latencies[client] = time.Since(begun)
			})
		}
		all.Wait()
		return latencies
	}
	var inBurst, alone []time.Duration
	for start := time.Now(); time.Since(start) < *duration; {
		inBurst = append(inBurst, atOnce(burstSize)...)
		alone = append(alone, atOnce(1)...)
	}
	c.recordMedian("put in a burst", inBurst)
	c.recordMedian("put after a burst", alone)
}

// The time from the answer to a put until an idle follower shows it to a serializable read.
func freshness(c *cluster) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	leader, _ := c.leader()
	followers := slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m == leader })
	var lags []time.Duration
	for round := range freshnessRounds {
		time.Sleep(pauseBetweenReads)
		var written int64
		for range 3 {
			done, err := leader.putSmall(ctx, 0)
			must("put at "+c.name, err)
			written = done.Header.Revision
		}
		answered := time.Now()
		follower := pb.NewKVClient(followers[round%len(followers)].user)
		for seen := int64(0); seen < written; {
			found, err := follower.Range(ctx, &pb.RangeRequest{Key: key(0), Serializable: true})
			must("read at "+c.name, err)
			seen = found.Header.Revision
		}
		lags = append(lags, time.Since(answered))
	}
	c.recordMedian("put seen at a follower", lags)
	c.record("put seen at a follower: slowest", "ms", slices.Max(lags).Seconds()*1e3)
}

func (c *cluster) recordMedian(name string, times []time.Duration) {
	slices.Sort(times)
	c.record(name+": median", "ms", times[len(times)/2].Seconds()*1e3)
}
