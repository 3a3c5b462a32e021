package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	costBytes   = 1024
	deletedKeys = 1000
	watchers    = 1000
	rivals      = 10
)

// Measures the processor time of each kind of operation at one member. The reads come first, and each
// kind is repeated a fixed number of times, so that both servers always have the same store.
func costs(c *cluster) {
	c.fill(*costKeys, costBytes)
	costsOfReads(c)
	costsOfMaintenance(c)
	costsOfConnecting(c)
	costsOfWrites(c)
	costsOfWatches(c)
	costsOfGateway(c)
}

// Measures the processor time of both members, from the start of a new one until it has the store.
func costOfCatchingUp(c *cluster) {
	c.fill(*costKeys, costBytes)
	c.cost("catching up", 1, 1, func(context.Context, int, int) error { return c.join() })
}

// Records the members' processor time for each of count operations.
func (c *cluster) cost(name string, count, inFlight int, send request) {
	c.awaitIdle()
	before := c.processorTime()
	var sent atomic.Int64
	var all sync.WaitGroup
	for client := range inFlight {
		all.Go(func() {
			for number := int(sent.Add(1)); number <= count; number = int(sent.Add(1)) {
				must("measure "+name+" at "+c.name, send(context.Background(), client, number))
			}
		})
	}
	all.Wait()
	c.record(name, "µs", (c.processorTime()-before).Seconds()*1e6/float64(count))
}

// How often to repeat an operation that goes over the whole store, to visit this many keys in all.
func toVisit(keys int) int { return max(3, keys / *costKeys) }

func costsOfReads(c *cluster) {
	all, end := []byte(podPrefix), prefixEnd(podPrefix)
	c.cost("get", 5000, 1, func(ctx context.Context, _, number int) error {
		found, err := c.kv(0).Range(ctx, &pb.RangeRequest{Key: key(number % *costKeys)})
		return expect("keys", found.GetCount(), 1, err)
	})
	list := func(name string, count int, list *pb.RangeRequest) {
		list.Key, list.RangeEnd = all, end
		c.cost(name, count, 1, func(ctx context.Context, _, _ int) error {
			found, err := c.kv(0).Range(ctx, list)
			return expect("keys", found.GetCount(), *costKeys, err)
		})
	}
	list("page of 500", 200, &pb.RangeRequest{Limit: pageKeys})
	list("all keys, without values", toVisit(750_000), &pb.RangeRequest{KeysOnly: true})
	list("newest key", toVisit(750_000), &pb.RangeRequest{Limit: 1, SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_DESCEND})
	c.cost("watch of the whole history", toVisit(100_000), 1, func(ctx context.Context, _, _ int) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream := watch(ctx, c.connection(0), 1, &pb.WatchCreateRequest{Key: all, RangeEnd: end, StartRevision: 1})
		return receive(stream, *costKeys)
	})
}

func costsOfMaintenance(c *cluster) {
	m := c.members[0]
	c.cost("hash", toVisit(750_000), 1, func(ctx context.Context, _, _ int) error { return errorOf(m.hash(ctx)) })
	c.cost("hash of an older revision", toVisit(750_000), 1, func(ctx context.Context, _, _ int) error {
		// A fill takes a revision for 128 keys.
		return errorOf(pb.NewMaintenanceClient(m.root).HashKV(ctx, &pb.HashKVRequest{Revision: int64(*costKeys / 128)}))
	})
	c.cost("snapshot", toVisit(200_000), 1, func(ctx context.Context, _, _ int) error { return m.save(ctx, io.Discard) })
}

func costsOfConnecting(c *cluster) {
	m := c.members[0]
	c.cost("new connection and a get", 500, 1, func(ctx context.Context, _, _ int) error {
		connection := m.connect(c.user)
		defer connection.Close()
		return errorOf(pb.NewKVClient(connection).Range(ctx, &pb.RangeRequest{Key: key(0)}))
	})
	auth := pb.NewAuthClient(m.root)
	must("add a user", errorOf(auth.UserAdd(context.Background(), &pb.AuthUserAddRequest{Name: "person", Password: "secret"})))
	c.cost("login", 10, 1, func(ctx context.Context, _, _ int) error {
		return errorOf(auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "person", Password: "secret"}))
	})
}

func costsOfWrites(c *cluster) {
	value, revision := randomBytes(costBytes), int64(0)
	putIf := func(ctx context.Context, compare *pb.Compare) error {
		done, err := c.kv(0).Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{compare}, Success: []*pb.RequestOp{putOp([]byte("/registry/own"), value)}})
		if revision = done.GetHeader().GetRevision(); err == nil && !done.Succeeded {
			return fmt.Errorf("the compare %v has failed", compare)
		}
		return err
	}
	c.cost("update as by Kubernetes", 2000, 1, func(ctx context.Context, _, _ int) error {
		return putIf(ctx, &pb.Compare{Key: []byte("/registry/own"), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}})
	})
	c.cost("compare of all keys", toVisit(500_000), 1, func(ctx context.Context, _, _ int) error {
		return putIf(ctx, &pb.Compare{Key: []byte(podPrefix), RangeEnd: prefixEnd(podPrefix), Result: pb.Compare_GREATER,
			Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}})
	})
	c.cost("lease grant, 8 clients", 5000, 8, func(ctx context.Context, _, _ int) error {
		return errorOf(pb.NewLeaseClient(c.connection(0)).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: leaseTTL}))
	})

	const deletes, perTxn = 100, 100
	prefix := func(number int) string { return fmt.Sprintf("/registry/deleted/%d/", number) }
	for first := 0; first < deletes*deletedKeys; first += perTxn {
		txn := &pb.TxnRequest{}
		for number := first; number < first+perTxn; number++ {
			txn.Success = append(txn.Success, putOp(fmt.Append([]byte(prefix(1+number/deletedKeys)), number), nil))
		}
		must("fill "+c.name, errorOf(c.kv(0).Txn(context.Background(), txn)))
	}
	c.cost("delete of 1,000 keys", deletes, 1, func(ctx context.Context, _, number int) error {
		done, err := c.kv(0).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(prefix(number)), RangeEnd: prefixEnd(prefix(number))})
		return expect("deleted", done.GetDeleted(), deletedKeys, err)
	})
}

func costsOfWatches(c *cluster) {
	watched, value := []byte("/registry/watched"), randomBytes(costBytes)
	// A server may allow only some hundred streams on a connection.
	var connections [10]*grpc.ClientConn
	for i := range connections {
		connections[i] = c.members[0].connect(c.user)
		defer connections[i].Close()
	}
	for _, count := range []int{10, watchers} {
		ctx, cancel := context.WithCancel(context.Background())
		streams := make([]pb.Watch_WatchClient, count)
		for i := range streams {
			streams[i] = watch(ctx, connections[i%len(connections)], watchers/count, &pb.WatchCreateRequest{Key: watched})
		}
		c.cost(fmt.Sprintf("put to 1,000 watchers on %d streams", count), 60, 1, func(ctx context.Context, _, _ int) error {
			err := errorOf(c.kv(0).Put(ctx, &pb.PutRequest{Key: watched, Value: value}))
			for i := 0; i < count && err == nil; i++ {
				err = receive(streams[i], watchers/count)
			}
			return err
		})
		cancel()
	}
}

// Opens a stream with count equal watches.
func watch(ctx context.Context, connection *grpc.ClientConn, count int, create *pb.WatchCreateRequest) pb.Watch_WatchClient {
	stream, err := pb.NewWatchClient(connection).Watch(ctx)
	must("watch", err)
	for range count {
		must("watch", stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
		must("watch", errorOf(stream.Recv()))
	}
	return stream
}

func receive(stream pb.Watch_WatchClient, events int) error {
	for events > 0 {
		response, err := stream.Recv()
		if err != nil {
			return err
		} else if response.Canceled {
			return fmt.Errorf("the watch is cancelled: %s", response.CancelReason)
		}
		events -= len(response.Events)
	}
	return nil
}

// etcd's gateway takes no certificate for a login, so these run without authentication.
func costsOfGateway(c *cluster) {
	m, value := c.members[0], randomBytes(costBytes)
	must("disable authentication", errorOf(pb.NewAuthClient(m.root).AuthDisable(context.Background(), &pb.AuthDisableRequest{})))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.user, MaxIdleConnsPerHost: rivals}}
	defer client.CloseIdleConnections()
	// Of an answer only the key of a lock matters.
	post := func(path string, fields map[string]any) (key []byte, err error) {
		body, _ := json.Marshal(fields)
		response, err := client.Post("https://"+m.address+"/v3/"+path, "application/json", bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if body, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s", response.Status, body)
		} else if err != nil || path != "lock/lock" {
			return nil, err
		}
		var lock struct{ Key []byte }
		err = json.Unmarshal(body, &lock)
		return lock.Key, err
	}
	c.cost("JSON: get", 3000, 1, func(_ context.Context, _, number int) error {
		return errorOf(post("kv/range", map[string]any{"key": key(number % *costKeys)}))
	})
	c.cost("JSON: page of 500", 100, 1, func(context.Context, int, int) error {
		return errorOf(post("kv/range", map[string]any{"key": []byte(podPrefix), "range_end": prefixEnd(podPrefix), "limit": pageKeys}))
	})
	c.cost("JSON: put", 1500, 1, func(context.Context, int, int) error {
		return errorOf(post("kv/put", map[string]any{"key": []byte("own"), "value": value}))
	})
	var leases [rivals]string
	for rival := range leases {
		granted, err := pb.NewLeaseClient(m.root).LeaseGrant(context.Background(), &pb.LeaseGrantRequest{TTL: leaseTTL})
		must("grant a lease", err)
		leases[rival] = fmt.Sprint(granted.ID)
	}
	c.cost("JSON: lock and unlock, 10 rivals", 400, rivals, func(_ context.Context, rival, _ int) error {
		key, err := post("lock/lock", map[string]any{"name": []byte("lock"), "lease": leases[rival]})
		if err != nil {
			return err
		}
		return errorOf(post("lock/unlock", map[string]any{"key": key}))
	})
}
