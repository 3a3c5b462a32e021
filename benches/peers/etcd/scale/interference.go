package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	objectBytes = 4096
	workTimeout = 15 * time.Minute
)

// Measures how work delays other clients: the leader gets a small put every 20 ms, on a connection
// that the work does not use.
func (c *cluster) measureInterference(name string, work func(context.Context, *member) error) {
	c.awaitIdle()
	ctx, cancel := context.WithTimeout(context.Background(), workTimeout)
	defer cancel()
	leader, term := c.leader()
	var worst time.Duration
	var failed float64
	stop := every(20*time.Millisecond, func() {
		startTime := time.Now()
		if errorOf(pb.NewKVClient(leader.user).Put(ctx, &pb.PutRequest{Key: []byte("/registry/probe")})) != nil {
			failed++
		}
		worst = max(worst, time.Since(startTime))
	})
	c.record(name+": memory before", "MB", c.memory())
	c.measure(name, func() error { return work(ctx, leader) })
	must("wait for "+c.name, c.await(time.Minute))
	stop()
	_, termAfter := c.leader()
	c.record(name+": worst small put", "ms", worst.Seconds()*1e3)
	c.record(name+": failed small puts", "", failed)
	c.record(name+": elections", "", float64(termAfter-term))
}

func listedObjects() int { return *listMB * 1e6 / objectBytes }

func duringLists(c *cluster) {
	c.fill(listedObjects(), objectBytes)
	for count := range strings.SplitSeq(*lists, ",") {
		c.measureInterference("lists, "+count+" at once", func(ctx context.Context, leader *member) error {
			failures := make([]error, max(0, parseInt(count)))
			var all sync.WaitGroup
			for i := range failures {
				all.Go(func() {
					connection := leader.connect(c.user)
					defer connection.Close()
					list, err := pb.NewKVClient(connection).Range(ctx, &pb.RangeRequest{Key: []byte(podPrefix), RangeEnd: prefixEnd(podPrefix)})
					failures[i] = expect("keys", int64(len(list.GetKvs())), listedObjects(), err)
				})
			}
			all.Wait()
			return errors.Join(failures...)
		})
	}
}

func duringDelete(c *cluster) {
	c.fill(*keys, 64)
	c.measureInterference("list of all keys", func(ctx context.Context, leader *member) error {
		list, err := pb.NewKVClient(leader.root).Range(ctx, &pb.RangeRequest{Key: []byte(podPrefix), RangeEnd: prefixEnd(podPrefix)})
		return expect("keys", int64(len(list.GetKvs())), *keys, err)
	})
	c.measureInterference("delete", func(ctx context.Context, leader *member) error {
		done, err := pb.NewKVClient(leader.root).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(podPrefix), RangeEnd: prefixEnd(podPrefix)})
		return expect("deleted", done.GetDeleted(), *keys, err)
	})
}

func duringHash(c *cluster) {
	c.fill(listedObjects(), objectBytes)
	c.measureInterference("hash", func(ctx context.Context, leader *member) error { return errorOf(leader.hash(ctx)) })
}

func duringSnapshot(c *cluster) {
	c.fill(listedObjects(), objectBytes)
	c.measureInterference("snapshot", func(ctx context.Context, leader *member) error { return leader.save(ctx, io.Discard) })
}

func (m *member) hash(ctx context.Context) (uint32, error) {
	hashed, err := pb.NewMaintenanceClient(m.root).HashKV(ctx, &pb.HashKVRequest{})
	return hashed.GetHash(), err
}

func (m *member) save(ctx context.Context, to io.Writer) error {
	stream, err := pb.NewMaintenanceClient(m.root).Snapshot(ctx, &pb.SnapshotRequest{})
	for err == nil {
		var part *pb.SnapshotResponse
		if part, err = stream.Recv(); err == nil {
			_, err = to.Write(part.Blob)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}
