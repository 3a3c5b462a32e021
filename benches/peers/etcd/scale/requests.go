package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	clients        = 300
	listers        = 12
	objectCount    = 10_000
	pageKeys       = 500
	pagesPerSecond = 30
	leaseTTL       = 3600
)

// Clients share one connection to each member, as those in an API server do.
func (c *cluster) connection(client int) *grpc.ClientConn {
	return c.members[client%len(c.members)].user
}

func (c *cluster) kv(client int) pb.KVClient { return pb.NewKVClient(c.connection(client)) }

type request func(ctx context.Context, client, number int) error

// Measures one kind of request at a fixed rate and at full load. At a low rate, thread wakeups
// dominate the cost; at full load, many requests share each wakeup.
func (c *cluster) requests(name string, perSecond float64, inFlight int, send request) {
	c.paced(name+", fixed rate", perSecond, send)
	c.saturated(name+", full load", inFlight, send)
}

// Each client sends its next request as soon as it has an answer, as etcd's benchmark does.
func (c *cluster) saturated(name string, inFlight int, send request) {
	c.awaitIdle()
	ctx, cancel := context.WithTimeout(context.Background(), *duration+5*time.Minute)
	defer cancel()
	startTime, before := time.Now(), c.processorTime()
	var sent atomic.Int64
	latencies := make([][]time.Duration, inFlight)
	var all sync.WaitGroup
	for client := range inFlight {
		all.Go(func() {
			for time.Since(startTime) < *duration {
				begun := time.Now()
				must("measure "+name+" at "+c.name, send(ctx, client, int(sent.Add(1))))
				latencies[client] = append(latencies[client], time.Since(begun))
			}
		})
	}
	all.Wait()
	c.recordRequests(name, slices.Concat(latencies...), time.Since(startTime), c.processorTime()-before)
}

// Sends requests at a fixed rate, the same for both servers.
func (c *cluster) paced(name string, perSecond float64, send request) {
	c.openLoop(name, func(int) float64 { return 1 / perSecond }, send)
}

// Sends requests with the given seconds between them, whether earlier ones are answered or not. Latency
// counts from when a request was due, which avoids coordinated omission.
func (c *cluster) openLoop(name string, gapAfter func(number int) float64, send request) {
	c.awaitIdle()
	ctx, cancel := context.WithTimeout(context.Background(), *duration+5*time.Minute)
	defer cancel()
	var times []time.Duration
	for at := 0.0; at <= duration.Seconds(); at += gapAfter(len(times)) / *load {
		times = append(times, time.Duration(at*float64(time.Second)))
	}
	latencies := make([]time.Duration, len(times))
	startTime, before := time.Now(), c.processorTime()
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			for number := client; number < len(latencies); number += clients {
				due := startTime.Add(times[number])
				time.Sleep(time.Until(due))
				must("measure "+name+" at "+c.name, send(ctx, client, number))
				latencies[number] = time.Since(due)
			}
		})
	}
	all.Wait()
	c.recordRequests(name, latencies, time.Since(startTime), c.processorTime()-before)
}

func (c *cluster) recordRequests(name string, latencies []time.Duration, elapsed, processorTime time.Duration) {
	slices.Sort(latencies)
	c.record(name+": processor time", "µs", processorTime.Seconds()*1e6/float64(len(latencies)))
	c.record(name+": median", "ms", latencies[len(latencies)/2].Seconds()*1e3)
	c.record(name+": 99th percentile", "ms", latencies[len(latencies)*99/100].Seconds()*1e3)
	c.record(name+": answered", "/s", float64(len(latencies))/elapsed.Seconds())
}

func puts(c *cluster) {
	value := randomBytes(256)
	c.requests("put", 2000, clients, func(ctx context.Context, client, number int) error {
		return errorOf(c.kv(client).Put(ctx, &pb.PutRequest{Key: key(number % objectCount), Value: value}))
	})
	// The client takes the members in turn, so that it does not matter which of them leads.
	c.saturated("put, one client", 1, func(ctx context.Context, _, number int) error {
		return errorOf(c.kv(number).Put(ctx, &pb.PutRequest{Key: key(number % objectCount), Value: value}))
	})
}

func gets(c *cluster) {
	c.fill(objectCount, 256)
	c.requests("get", 3000, clients, func(ctx context.Context, client, number int) error {
		found, err := c.kv(client).Range(ctx, &pb.RangeRequest{Key: key(number % objectCount)})
		return expect("keys", found.GetCount(), 1, err)
	})
}

// Kubernetes' update: a put if the object is unchanged, and otherwise a get. Each member has a watch on
// each namespace.
func updates(c *cluster) {
	for _, m := range c.members {
		m.watchNamespaces()
	}
	value, revisions := randomBytes(8<<10), make([]int64, clients)
	c.requests("update", 500, clients, func(ctx context.Context, client, number int) error {
		unchanged := &pb.Compare_ModRevision{ModRevision: revisions[client]}
		done, err := c.kv(client).Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: key(client), Target: pb.Compare_MOD, TargetUnion: unchanged}},
			Success: []*pb.RequestOp{putOp(key(client), value[:(2+number%7)<<10])},
			Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key(client)}}}},
		})
		if err == nil && !done.Succeeded {
			return errors.New("the compare failed although the key has only one writer")
		}
		revisions[client] = done.GetHeader().GetRevision()
		return err
	})
}

func (m *member) watchNamespaces() {
	stream, err := pb.NewWatchClient(m.user).Watch(context.Background())
	must("watch", err)
	for number := range namespaces {
		create := &pb.WatchCreateRequest{Key: []byte(namespace(number)), RangeEnd: prefixEnd(namespace(number)), PrevKv: true}
		must("watch", stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
	}
	for range namespaces {
		created, err := stream.Recv()
		if created.GetCanceled() {
			err = errors.New(created.CancelReason)
		}
		must("watch", err)
	}
	go func() {
		for errorOf(stream.Recv()) == nil {
		}
	}()
}

func pages(c *cluster) {
	c.fill(objectCount, objectBytes)
	c.requests("page of 500", pagesPerSecond, listers, readPage(c.kv))
}

// Reads the pages of a list. Each response also counts the objects up to the end of the range.
func readPage(kv func(client int) pb.KVClient) request {
	return func(ctx context.Context, client, number int) error {
		skipped := number * pageKeys % objectCount
		first := []byte(namespace(skipped * namespaces / objectCount))
		page, err := kv(client).Range(ctx, &pb.RangeRequest{Key: first, RangeEnd: prefixEnd(podPrefix), Limit: pageKeys})
		err = expect("keys", int64(len(page.GetKvs())), pageKeys, err)
		return expect("counted", page.GetCount(), objectCount-skipped, err)
	}
}

func renewals(c *cluster) {
	streams := make([]pb.Lease_LeaseKeepAliveClient, clients)
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			leases := pb.NewLeaseClient(c.connection(client))
			_, err := leases.LeaseGrant(context.Background(), &pb.LeaseGrantRequest{ID: int64(1 + client), TTL: leaseTTL})
			must("grant a lease", err)
			streams[client], err = leases.LeaseKeepAlive(context.Background())
			must("open a stream of renewals", err)
		})
	}
	all.Wait()
	c.requests("renewal", 1000, clients, func(_ context.Context, client, _ int) error {
		if err := streams[client].Send(&pb.LeaseKeepAliveRequest{ID: int64(1 + client)}); err != nil {
			return err
		}
		renewed, err := streams[client].Recv()
		return expect("seconds", renewed.GetTTL(), leaseTTL, err)
	})
}
