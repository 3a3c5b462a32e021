package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	// The keys under large/ exceed all buffers between a server and a client that does not read.
	largeKeys       = 80
	largeValueBytes = 40_000
	// After this time without a response, the outcome is "nothing".
	silenceTimeout = 10 * time.Second
)

// A stream or call that was begun before a change. `outcome` uses it afterwards, and says what happened.
type probe struct {
	name    string
	outcome func() string
}

// The user of one case, whose keys begin with the user's name.
type userClient struct {
	server     *authServer
	user       string
	connection *grpc.ClientConn
	// Has the token from before the change.
	ctx context.Context
}

func (c *userClient) openProbes(isRoot bool) []probe {
	key := fmt.Sprintf(`key: "%s/key"`, c.user)
	probes := slices.Concat(c.watches(), c.observer(), []probe{
		c.keepAlive("keep-alive", true), c.keepAlive("keep-alive without keys", false),
		c.waiter("Lock.Lock"), c.waiter("Election.Campaign"), c.streamedRange(),
		c.nextCall("KV.Range", key), c.nextCall("KV.Put", key), c.nextCall("Lease.LeaseGrant", `TTL: 600`),
		c.nextCall("Maintenance.Status", ""), c.nextCall("Cluster.MemberList", ""), c.nextCall("Auth.UserList", ""),
		c.nextCall("Auth.UserGet", fmt.Sprintf(`name: "%s"`, c.user)),
		c.nextCall("Lock.Lock", fmt.Sprintf(`name: "%s/free" lease: %d`, c.user, c.grant())),
		c.nextCall("Lock.Unlock", key), c.nextCall("Election.Leader", fmt.Sprintf(`name: "%s/observed"`, c.user)),
	})
	if isRoot {
		probes = append(probes, c.snapshot())
	}
	return probes
}

func (c *userClient) watches() []probe {
	create := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte(c.user + "/watched/"), RangeEnd: []byte(c.user + "/watched0")}}}
	cancel := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{}}}
	progress := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	// Opens a stream. The function sends a further request, if there is one, and describes the next response.
	open := func(requests ...*pb.WatchRequest) func(*pb.WatchRequest) string {
		stream, err := pb.NewWatchClient(c.connection).Watch(c.ctx)
		must("watch", err)
		for _, request := range requests {
			must("watch", stream.Send(request))
			_, err := stream.Recv()
			must("watch", err)
		}
		return func(request *pb.WatchRequest) string {
			if request != nil {
				// If the stream has ended, Recv says why.
				_ = stream.Send(request)
			}
			return next(stream.Recv, describeWatchResponse)
		}
	}
	existing, busy, idle, progressing, canceling := open(create), open(create), open(create, cancel), open(create), open(create)
	return []probe{
		{"new watch on an idle stream", func() string { return idle(create) }},
		{"new watch beside another", func() string { return busy(create) }},
		{"progress request", func() string { return progressing(progress) }},
		{"cancel request", func() string { return canceling(cancel) }},
		{"existing watch", func() string {
			c.server.must("KV.Put", fmt.Sprintf(`key: "%s/watched/2"`, c.user))
			return existing(nil)
		}},
	}
}

func describeWatchResponse(response *pb.WatchResponse) string {
	switch {
	case response.Created && response.Canceled:
		return "refused: " + response.CancelReason
	case response.Created:
		return "created"
	case response.Canceled:
		return strings.TrimSuffix("canceled: "+response.CancelReason, ": ")
	case len(response.Events) > 0:
		return "event"
	default:
		return "progress"
	}
}

// Grants a lease as root.
func (c *userClient) grant() int64 {
	root := c.server.logIn(withTimeout(time.Minute), "root")
	lease, err := pb.NewLeaseClient(c.server.root).LeaseGrant(root, &pb.LeaseGrantRequest{TTL: 3600})
	must("grant a lease", err)
	return lease.ID
}

func (c *userClient) keepAlive(name string, hasKey bool) probe {
	lease := c.grant()
	if hasKey {
		c.server.must("KV.Put", fmt.Sprintf(`key: "%s/leased" lease: %d`, c.user, lease))
	}
	stream, err := pb.NewLeaseClient(c.connection).LeaseKeepAlive(c.ctx)
	must("keep a lease alive", err)
	renew := func() string {
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease})
		return next(stream.Recv, func(response *pb.LeaseKeepAliveResponse) string { return fmt.Sprint("TTL ", response.TTL) })
	}
	renew()
	return probe{name, renew}
}

// Waits behind root for a lock or a leadership, which root gives up after the change.
func (c *userClient) waiter(method string) probe {
	name, rootsLease, lease := c.user+"/"+method, c.grant(), c.grant()
	c.server.must(method, fmt.Sprintf(`name: "%s" lease: %d`, name, rootsLease))
	ended := make(chan error, 1)
	go func() {
		_, err := invoke(c.ctx, c.connection, method, fmt.Sprintf(`name: "%s" lease: %d`, name, lease))
		ended <- err
	}()
	waitUntil("the user waits", func() bool {
		return strings.Contains(c.server.must("KV.Range", fmt.Sprintf(`key: "%s/%x"`, name, lease)), "count")
	})
	return probe{"waiting " + method, func() string {
		c.server.must("Lease.LeaseRevoke", fmt.Sprint("ID: ", rootsLease))
		return next(func() (string, error) { return "acquired", <-ended }, func(text string) string { return text })
	}}
}

func (c *userClient) observer() []probe {
	name, first, second := c.user+"/observed", c.grant(), c.grant()
	campaign := func(lease int64, value string) {
		c.server.must("Election.Campaign", fmt.Sprintf(`name: "%s" lease: %d value: "%s"`, name, lease, value))
	}
	campaign(first, "first value")
	stream, err := v3electionpb.NewElectionClient(c.connection).Observe(c.ctx, &v3electionpb.LeaderRequest{Name: []byte(name)})
	must("observe", err)
	observe := func() string {
		return next(stream.Recv, func(response *v3electionpb.LeaderResponse) string { return string(response.Kv.Value) })
	}
	observe()
	return []probe{
		{"observed value", func() string {
			campaign(first, "second value")
			return observe()
		}},
		{"observed leader", func() string {
			c.server.must("Lease.LeaseRevoke", fmt.Sprint("ID: ", first))
			// Lets the observer find that there is no leader.
			time.Sleep(50 * time.Millisecond)
			campaign(second, "second leader")
			return observe()
		}},
	}
}

func (c *userClient) streamedRange() probe {
	stream, err := pb.NewKVClient(c.connection).RangeStream(c.ctx, &pb.RangeRequest{Key: []byte("large/"), RangeEnd: []byte("large0")})
	must("stream a range", err)
	part, err := stream.Recv()
	must("stream a range", err)
	return probe{"streamed range", func() string {
		keys := 0
		for ; err == nil; part, err = stream.Recv() {
			keys += len(part.RangeResponse.Kvs)
		}
		return fmt.Sprintf("%d keys, %s", keys, describeEnd(err))
	}}
}

func (c *userClient) snapshot() probe {
	stream, err := pb.NewMaintenanceClient(c.connection).Snapshot(c.ctx, &pb.SnapshotRequest{})
	must("begin a snapshot", err)
	_, err = stream.Recv()
	must("begin a snapshot", err)
	return probe{"snapshot", func() string {
		for err == nil {
			_, err = stream.Recv()
		}
		return describeEnd(err)
	}}
}

func (c *userClient) nextCall(method, request string) probe {
	return probe{"next " + method, func() string {
		_, err := invoke(c.ctx, c.connection, method, request)
		return describeEnd(err)
	}}
}

// Describes the next response of a stream, or its end.
func next[T any](receive func() (T, error), describe func(T) string) string {
	outcome := make(chan string, 1)
	go func() {
		if response, err := receive(); err != nil {
			outcome <- describeEnd(err)
		} else {
			outcome <- describe(response)
		}
	}()
	select {
	case text := <-outcome:
		return text
	case <-time.After(silenceTimeout):
		return "nothing"
	}
}

func describeEnd(err error) string {
	if err == nil || err == io.EOF {
		return "OK"
	}
	return fmt.Sprintf("%v: %s", status.Code(err), status.Convert(err).Message())
}

var methodsByName = sync.OnceValue(func() map[string]protoreflect.MethodDescriptor {
	methods := map[string]protoreflect.MethodDescriptor{}
	for _, method := range clientMethods() {
		methods[shortName(method)] = method
	}
	return methods
})

// Calls a unary method such as "KV.Put". The request and the response are in protobuf's text format.
func invoke(ctx context.Context, connection *grpc.ClientConn, name, text string) (string, error) {
	method := methodsByName()[name]
	request, response := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	must("read the request for "+name, prototext.Unmarshal([]byte(text), request))
	err := connection.Invoke(ctx, fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name()), request, response)
	return describe(response), err
}
