package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// Watches: what comes, from where on, with what, and how they end.
func watches(ctx context.Context, client *clientv3.Client) {
	begun, err := client.Put(ctx, "w/1", "one")
	must("puts", err)
	revision := begun.Header.Revision
	watched, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	all := client.Watch(watched, "w/", clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithPrevKV())
	deletes := client.Watch(watched, "w/", clientv3.WithPrefix(), clientv3.WithFilterPut(), clientv3.WithCreatedNotify())
	same("a watch is created", (<-deletes).Created, true)
	_, err = client.Put(ctx, "w/1", "two")
	must("puts again", err)
	_, err = client.Delete(ctx, "w/1")
	must("deletes", err)
	told := ""
	for told != "PUT one, PUT two after one, DELETE  after two, " {
		response, isOpen := <-all
		if !isOpen || response.Err() != nil {
			must("goes on watching", fmt.Errorf("%q was told, then %v", told, response.Err()))
		}
		for _, event := range response.Events {
			told += fmt.Sprintf("%s %s", event.Type, event.Kv.Value)
			if event.PrevKv != nil {
				told += " after " + string(event.PrevKv.Value)
			}
			told += ", "
		}
	}
	response := <-deletes
	same("a watch without puts", fmt.Sprint(len(response.Events), response.Events[0].Type), "1 DELETE")

	must("asks for progress", client.RequestProgress(watched))
	progress := <-all
	same("progress", progress.IsProgressNotify(), true)
	cancel()
	for range all {
		// It ends.
	}

	_, err = client.Compact(ctx, revision+2)
	must("compacts", err)
	response = <-client.Watch(ctx, "w/", clientv3.WithPrefix(), clientv3.WithRev(revision))
	same("a compacted watch", fmt.Sprint(response.Err(), response.CompactRevision), fmt.Sprint(rpctypes.ErrCompacted, revision+2))
	fmt.Println("watches: ok")
}

// Leases: their keys go with them, and those that are renewed stay.
func leases(ctx context.Context, client *clientv3.Client) {
	brief, err := client.Grant(ctx, 1)
	must("grants a lease", err)
	kept, err := client.Grant(ctx, 2)
	must("grants another", err)
	_, err = client.Put(ctx, "l/brief", "", clientv3.WithLease(brief.ID))
	must("attaches a key", err)
	_, err = client.Put(ctx, "l/kept", "", clientv3.WithLease(kept.ID))
	must("attaches another", err)
	renewals, err := client.KeepAlive(ctx, kept.ID)
	must("keeps a lease alive", err)
	same("a renewal", (<-renewals).TTL, kept.TTL)
	all, err := client.Leases(ctx)
	must("lists leases", err)
	same("leases", len(all.Leases), 2)
	left, err := client.TimeToLive(ctx, kept.ID, clientv3.WithAttachedKeys())
	must("asks what is left", err)
	same("its key", string(left.Keys[0]), "l/kept")

	ended := client.Watch(ctx, "l/brief", clientv3.WithFilterPut())
	select {
	case response := <-ended:
		same("a lease that is over takes its key along", len(response.Events), 1)
	case <-time.After(20 * time.Second):
		must("a lease ends", errors.New("it does not"))
	}
	left, err = client.TimeToLive(ctx, brief.ID)
	must("asks about a lease that is over", err)
	same("what it has left", left.TTL, int64(-1))
	_, err = client.KeepAliveOnce(ctx, brief.ID)
	if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		must("refuses to renew it", fmt.Errorf("%v", err))
	}
	_, err = client.Revoke(ctx, kept.ID)
	must("revokes the other", err)
	read, err := client.Get(ctx, "l/", clientv3.WithPrefix())
	must("reads", err)
	same("keys that are left", read.Count, int64(0))
	_, err = client.Revoke(ctx, kept.ID)
	same("a lease is revoked once", errors.Is(err, rpctypes.ErrLeaseNotFound), true)

	session, err := concurrency.NewSession(client, concurrency.WithTTL(5))
	must("opens a session", err)
	lock := concurrency.NewMutex(session, "lock")
	must("locks", lock.Lock(ctx))
	must("unlocks", lock.Unlock(ctx))
	must("closes the session", session.Close())
	fmt.Println("leases, sessions, locks: ok")
}

// What a member says of itself.
func maintenance(ctx context.Context, client *clientv3.Client) {
	endpoint := client.Endpoints()[0]
	status, err := client.Status(ctx, endpoint)
	must("asks for the status", err)
	same("who leads", status.Leader, status.Header.MemberId)
	same("whether there is a store, and nothing is wrong", status.DbSize > 0 && len(status.Errors) == 0, true)
	before, err := client.HashKV(ctx, endpoint, 0)
	must("hashes", err)
	_, err = client.Put(ctx, "m", "")
	must("puts", err)
	after, err := client.HashKV(ctx, endpoint, before.HashRevision)
	must("hashes what was", err)
	same("a hash of the same", after.Hash, before.Hash)
	_, err = client.Defragment(ctx, endpoint)
	must("defragments", err)
	_, err = client.MoveLeader(ctx, 1)
	same("leadership goes to members only", err != nil, true)
	fmt.Println("maintenance: ok")
}
