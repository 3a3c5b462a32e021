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
	// The deadline of long work.
	workTimeout = 15 * time.Minute
)

// Sends the leader a small put every 20 ms while it does other work, on a connection that the work does not use.
func (c *cluster) during(name string, work func(context.Context, *member) error) {
	c.settle()
	ctx, cancel := context.WithTimeout(context.Background(), workTimeout)
	defer cancel()
	leader, term := c.leader()
	var worst time.Duration
	var failed float64
	stop := every(20*time.Millisecond, func() {
		begun := time.Now()
		if errorOf(pb.NewKVClient(leader.user).Put(ctx, &pb.PutRequest{Key: []byte("/registry/probe")})) != nil {
			failed++
		}
		worst = max(worst, time.Since(begun))
	})
	c.note(name+": memory before", "MB", c.memory())
	c.measure(name, func() error { return work(ctx, leader) })
	must("waits for "+c.name, c.await(time.Minute))
	stop()
	_, later := c.leader()
	c.note(name+": worst small put", "ms", worst.Seconds()*1e3)
	c.note(name+": failed small puts", "", failed)
	c.note(name+": elections", "", float64(later-term))
}

func listedObjects() int { return *listMB * 1e6 / objectBytes }

func duringLists(c *cluster) {
	c.fill(listedObjects(), objectBytes)
	for count := range strings.SplitSeq(*lists, ",") {
		c.during("lists, "+count+" at once", func(ctx context.Context, leader *member) error {
			failures := make([]error, max(0, number(count)))
			var all sync.WaitGroup
			for i := range failures {
				all.Go(func() {
					connection := leader.connect(c.user)
					defer connection.Close()
					list, err := pb.NewKVClient(connection).Range(ctx, &pb.RangeRequest{Key: []byte(pods), RangeEnd: endOf(pods)})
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
	c.during("list of all keys", func(ctx context.Context, leader *member) error {
		list, err := pb.NewKVClient(leader.root).Range(ctx, &pb.RangeRequest{Key: []byte(pods), RangeEnd: endOf(pods)})
		return expect("keys", int64(len(list.GetKvs())), *keys, err)
	})
	c.during("delete", func(ctx context.Context, leader *member) error {
		done, err := pb.NewKVClient(leader.root).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(pods), RangeEnd: endOf(pods)})
		return expect("deleted", done.GetDeleted(), *keys, err)
	})
}

func duringHash(c *cluster) {
	c.fill(listedObjects(), objectBytes)
	c.during("hash", func(ctx context.Context, leader *member) error { return errorOf(leader.hash(ctx)) })
}

func duringSnapshot(c *cluster) {
	c.fill(listedObjects(), objectBytes)
	c.during("snapshot", func(ctx context.Context, leader *member) error { return leader.save(ctx, io.Discard) })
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
