package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	podPrefix  = "/registry/pods/"
	namespaces = 100
	// How many clients fill a store.
	fillers = 4
)

func namespace(number int) string { return fmt.Sprintf("%sns-%02d/", podPrefix, number%namespaces) }

func key(number int) []byte { return fmt.Appendf(nil, "%spod-%08d", namespace(number), number) }

// The end of the range of a prefix that ends with a slash.
func prefixEnd(prefix string) []byte { return []byte(prefix[:len(prefix)-1] + "0") }

func randomBytes(count int) []byte {
	bytes := make([]byte, count)
	_, _ = rand.Read(bytes)
	return bytes
}

func putOp(key, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}
}

// Writes count objects of size bytes, batched into transactions.
func (c *cluster) fill(count, size int) {
	leader, _ := c.leader()
	kv, value, batch := pb.NewKVClient(leader.user), randomBytes(size), min(128, 1+500_000/size)
	var all sync.WaitGroup
	for filler := range fillers {
		all.Go(func() {
			for first := filler * batch; first < count; first += fillers * batch {
				txn := &pb.TxnRequest{}
				for number := first; number < min(first+batch, count); number++ {
					txn.Success = append(txn.Success, putOp(key(number), value))
				}
				must("fill "+c.name, retry(time.Minute, func(ctx context.Context) error { return errorOf(kv.Txn(ctx, txn)) }))
			}
		})
	}
	all.Wait()
}

// Returns err if it is set, and otherwise an error if got differs from wanted.
func expect(what string, got int64, wanted int, err error) error {
	if err == nil && got != int64(wanted) {
		return fmt.Errorf("%d %s instead of %d", got, what, wanted)
	}
	return err
}
