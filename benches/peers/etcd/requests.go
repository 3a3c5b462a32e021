package main

import (
	"fmt"
	"math/rand"
	"sort"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
)

// A request's description, and a function that sends it.
type request struct {
	text     string
	send     func(*endpoint) (rpcResponse, error)
	keysOnly bool
}

type rpcResponse interface {
	GetHeader() *pb.ResponseHeader
	String() string
}

// A response or error, without the fields that identify the server.
type answer struct {
	text     string
	revision int64
}

func (r request) String() string { return r.text }

func (r request) sendTo(endpoint *endpoint) answer {
	response, err := r.send(endpoint)
	if err != nil {
		failed := status.Convert(err)
		return answer{text: fmt.Sprintf("%v: %s", failed.Code(), failed.Message())}
	}
	header := response.GetHeader()
	revision := header.GetRevision()
	if header != nil {
		header.ClusterId, header.MemberId, header.RaftTerm = 0, 0, 0
	}
	if ttl, ok := response.(*pb.LeaseTimeToLiveResponse); ok {
		// Time passes between the two responses, and etcd lists the keys in any order.
		ttl.TTL = min(ttl.TTL, 1)
		sort.Slice(ttl.Keys, func(i, j int) bool { return string(ttl.Keys[i]) < string(ttl.Keys[j]) })
	}
	if r.keysOnly {
		// Since 3.7, etcd omits leases from keys-only responses (etcd-compatibility.md).
		for _, kv := range response.(*pb.RangeResponse).Kvs {
			kv.Lease = 0
		}
	}
	return answer{text: strings.Join(strings.Fields(response.String()), " "), revision: revision}
}

// Generates random requests, both valid and invalid.
type generator struct {
	*rand.Rand
	revision int64
}

func (g *generator) observe(answer answer) { g.revision = max(g.revision, answer.revision) }

var keyNames = []string{"a", "b", "c", "d", "e", "a\x00", "b/1", "b/2", "\x00", "\xff"}

func (g *generator) chance(percent int) bool { return g.Intn(100) < percent }

func (g *generator) key() []byte {
	if g.chance(1) {
		return nil
	}
	return []byte(keyNames[g.Intn(len(keyNames))])
}

func (g *generator) end() []byte {
	switch g.Intn(8) {
	case 0, 1:
		return []byte(keyNames[g.Intn(len(keyNames))])
	case 2:
		return []byte{0}
	default:
		return nil
	}
}

func (g *generator) value() []byte { return []byte(fmt.Sprint("v", g.Intn(5))) }

// Returns 0, a revision near the current one, or an invalid one.
func (g *generator) readRevision() int64 {
	switch g.Intn(12) {
	case 0:
		return -1 - int64(g.Intn(3))
	case 1:
		return g.revision + int64(g.Intn(4)) - 1
	case 2, 3:
		return max(0, g.revision-int64(g.Intn(200)))
	default:
		return 0
	}
}

// Watches start at most this many revisions back, and compactions stay further behind, because
// timing decides when a server cancels a compacted watch.
const maxWatchLag = 50

func (g *generator) compaction() int64 {
	if g.chance(20) {
		return g.revision + 1 + int64(g.Intn(3))
	}
	return g.revision - 2*maxWatchLag - int64(g.Intn(200))
}

func (g *generator) leaseID() int64 { return int64(g.Intn(6)) }

func (g *generator) rangeRequest() *pb.RangeRequest {
	request := &pb.RangeRequest{Key: g.key(), RangeEnd: g.end(), Revision: g.readRevision()}
	if g.chance(20) {
		request.Limit = int64(g.Intn(5)) - 1
	}
	if g.chance(20) {
		request.SortOrder = pb.RangeRequest_SortOrder(g.Intn(3))
		request.SortTarget = pb.RangeRequest_SortTarget(g.Intn(5))
	}
	if g.chance(1) {
		request.SortOrder = 7
	}
	if g.chance(1) {
		request.SortTarget = 9
	}
	request.Serializable, request.CountOnly = g.chance(20), g.chance(5)
	for _, bound := range []*int64{
		&request.MinModRevision, &request.MaxModRevision, &request.MinCreateRevision, &request.MaxCreateRevision,
	} {
		if g.chance(5) {
			*bound = g.revision - int64(g.Intn(50)) + 2
		}
	}
	return request
}

func (g *generator) put() *pb.PutRequest {
	request := &pb.PutRequest{Key: g.key(), Value: g.value(), PrevKv: g.chance(30)}
	if g.chance(20) {
		request.Lease = g.leaseID()
	}
	if g.chance(5) {
		request.IgnoreValue = true
		if g.chance(80) {
			request.Value = nil
		}
	}
	if g.chance(5) {
		request.IgnoreLease = true
		if g.chance(80) {
			request.Lease = 0
		}
	}
	return request
}

func (g *generator) deletion() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: g.end(), PrevKv: g.chance(30)}
}

func (g *generator) compare() *pb.Compare {
	compare := &pb.Compare{Key: g.key(), Result: pb.Compare_CompareResult(g.Intn(4))}
	if g.chance(10) {
		compare.RangeEnd = g.end()
	}
	number := int64(g.Intn(4))
	switch g.Intn(5) {
	case 0:
		compare.Target, compare.TargetUnion = pb.Compare_VERSION, &pb.Compare_Version{Version: number}
	case 1:
		compare.Target, compare.TargetUnion = pb.Compare_CREATE, &pb.Compare_CreateRevision{CreateRevision: g.revision - number}
	case 2:
		compare.Target, compare.TargetUnion = pb.Compare_MOD, &pb.Compare_ModRevision{ModRevision: g.revision - number}
	case 3:
		compare.Target, compare.TargetUnion = pb.Compare_VALUE, &pb.Compare_Value{Value: g.value()}
	case 4:
		compare.Target, compare.TargetUnion = pb.Compare_LEASE, &pb.Compare_Lease{Lease: number}
	}
	if g.chance(1) {
		compare.Target = 11
	}
	if g.chance(1) {
		compare.Result = 12
	}
	if g.chance(1) {
		compare.TargetUnion = nil
	}
	return compare
}

// The maximum nesting depth of transactions.
const maxTxnDepth = 2

func (g *generator) operations(depth int) []*pb.RequestOp {
	var operations []*pb.RequestOp
	for range g.Intn(4) {
		operation := &pb.RequestOp{}
		kind := g.Intn(10)
		if kind >= 7 && kind < 9 && depth < maxTxnDepth {
			// quorate rejects a key that one nested transaction puts and another deletes
			// (etcd-compatibility.md).
			kind = 0
		}
		switch {
		case kind < 4:
			operation.Request = &pb.RequestOp_RequestPut{RequestPut: g.put()}
		case kind < 7:
			operation.Request = &pb.RequestOp_RequestRange{RequestRange: g.rangeRequest()}
		case kind < 9:
			deletion := g.deletion()
			// quorate rejects a put within a deleted range, even an open-ended one
			// (etcd-compatibility.md).
			if len(deletion.RangeEnd) == 1 && deletion.RangeEnd[0] == 0 {
				deletion.RangeEnd = nil
			}
			operation.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: deletion}
		case depth == 0:
			operation.Request = &pb.RequestOp_RequestRange{RequestRange: g.rangeRequest()}
		default:
			operation.Request = &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth - 1)}
		}
		operations = append(operations, operation)
	}
	return operations
}

func (g *generator) txn(depth int) *pb.TxnRequest {
	txn := &pb.TxnRequest{Success: g.operations(depth), Failure: g.operations(depth)}
	for range g.Intn(3) {
		txn.Compare = append(txn.Compare, g.compare())
	}
	return txn
}

func (g *generator) request() request {
	switch kind := g.Intn(100); {
	case kind < 30:
		req := g.put()
		return request{"put " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.kv.Put(withTimeout(time.Second*10), req) }, false}
	case kind < 55:
		req := g.rangeRequest()
		req.KeysOnly = g.chance(10)
		send := func(s *endpoint) (rpcResponse, error) { return s.kv.Range(withTimeout(time.Second*10), req) }
		return request{"range " + req.String(), send, req.KeysOnly}
	case kind < 65:
		req := g.deletion()
		return request{"delete " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.kv.DeleteRange(withTimeout(time.Second*10), req) }, false}
	case kind < 87:
		req := g.txn(maxTxnDepth)
		return request{"txn " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.kv.Txn(withTimeout(time.Second*10), req) }, false}
	case kind < 88:
		req := &pb.CompactionRequest{Revision: g.compaction(), Physical: g.chance(50)}
		return request{"compact " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.kv.Compact(withTimeout(time.Second*10), req) }, false}
	case kind < 92:
		req := &pb.LeaseGrantRequest{ID: 1 + int64(g.Intn(5)), TTL: 3000 + int64(g.Intn(2))}
		if g.chance(5) {
			req.TTL = 10_000_000_000
		}
		return request{"grant " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.lease.LeaseGrant(withTimeout(time.Second*10), req) }, false}
	case kind < 95:
		req := &pb.LeaseRevokeRequest{ID: g.leaseID()}
		return request{"revoke " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.lease.LeaseRevoke(withTimeout(time.Second*10), req) }, false}
	case kind < 98:
		req := &pb.LeaseTimeToLiveRequest{ID: g.leaseID(), Keys: g.chance(50)}
		return request{"time to live " + req.String(), func(s *endpoint) (rpcResponse, error) {
			return s.lease.LeaseTimeToLive(withTimeout(time.Second*10), req)
		}, false}
	case kind < 99:
		req := &pb.AlarmRequest{Action: pb.AlarmRequest_AlarmAction(g.Intn(3)), Alarm: pb.AlarmType(g.Intn(2))}
		if req.Action == pb.AlarmRequest_ACTIVATE {
			req.Alarm = pb.AlarmType_NONE
		}
		return request{"alarm " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.alarms.Alarm(withTimeout(time.Second*10), req) }, false}
	default:
		req := g.watch()
		return request{"watch " + req.String(), func(s *endpoint) (rpcResponse, error) { return s.watches.create(req) }, false}
	}
}
