package main

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	slowListBytes      = 10_000_000
	slowBytesPerSecond = 50_000
	// A connection that has received this much is past its handshake, and in its answer.
	answerBegunBytes = 20_000
)

// Reads pages from the leader, while other clients read large lists from it slowly. The pages begin
// when each of these has its first keys, so that a server which builds whole answers has built them.
func pagesBesideSlowReaders(c *cluster) {
	c.fill(objectCount, objectBytes)
	leader, _ := c.leader()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var begun sync.WaitGroup
	var failed atomic.Int64
	startTime := time.Now()
	for range *readers {
		begun.Add(1)
		hasBegun := sync.OnceFunc(begun.Done)
		connection := leader.connect(c.user, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			return &slowSocket{Conn: socket, hasBegun: hasBegun}, err
		}))
		defer connection.Close()
		go func() {
			defer hasBegun()
			list := &pb.RangeRequest{Key: []byte(podPrefix), RangeEnd: prefixEnd(podPrefix), Limit: slowListBytes / objectBytes}
			if errorOf(pb.NewKVClient(connection).Range(ctx, list)) != nil {
				failed.Add(1)
			}
		}()
	}
	begun.Wait()
	c.record("slow readers: until all have keys", "s", time.Since(startTime).Seconds())
	c.requests("page beside them", pagesPerSecond, listers, readPage(func(int) pb.KVClient { return pb.NewKVClient(leader.user) }))
	c.record("slow readers: memory", "MB", c.memory())
	c.record("slow readers: failed", "", float64(failed.Load()))
}

// A socket that is read at slowBytesPerSecond. gRPC itself would take a whole message at once.
type slowSocket struct {
	net.Conn
	received int
	hasBegun func()
}

func (s *slowSocket) Read(into []byte) (int, error) {
	count, err := s.Conn.Read(into[:min(len(into), 16<<10)])
	if s.received += count; s.received >= answerBegunBytes {
		s.hasBegun()
	}
	time.Sleep(time.Duration(count) * time.Second / slowBytesPerSecond)
	return count, err
}
