// Asks a running server with etcd's own client: what it answers, and that its refusals are the errors
// which the client knows by their texts. Prints a line for each part, and ends with 1 at the first
// difference.
//
//	go run . http://127.0.0.1:2379
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: etcd-client URL")
		os.Exit(2)
	}
	// It would log each refusal that is expected here.
	config := clientv3.Config{Endpoints: []string{os.Args[1]}, DialTimeout: 10 * time.Second, Logger: zap.NewNop()}
	client, err := clientv3.New(config)
	must("connects", err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	first, err := client.Put(ctx, "a/1", "one")
	must("puts", err)
	revision := first.Header.Revision
	again, err := client.Put(ctx, "a/1", "two", clientv3.WithPrevKV())
	must("puts again", err)
	same("the previous value", string(again.PrevKv.Value), "one")
	for _, key := range []string{"a/2", "a/3", "b"} {
		_, err = client.Put(ctx, key, key)
		must("puts "+key, err)
	}
	fmt.Println("put: ok")

	read, err := client.Get(ctx, "a/", clientv3.WithPrefix(), clientv3.WithLimit(2),
		clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend))
	must("gets", err)
	same("keys", len(read.Kvs), 2)
	same("the last key", string(read.Kvs[0].Key), "a/3")
	same("count and more", fmt.Sprint(read.Count, read.More), "3 true")
	read, err = client.Get(ctx, "a/1", clientv3.WithRev(revision), clientv3.WithSerializable())
	must("gets an old revision", err)
	same("the old value", string(read.Kvs[0].Value), "one")
	fmt.Println("range: ok")

	created := clientv3.Compare(clientv3.CreateRevision("new"), "=", 0)
	for _, expected := range []bool{true, false} {
		txn, err := client.Txn(ctx).If(created).Then(clientv3.OpPut("new", "x")).Else(clientv3.OpGet("new")).Commit()
		must("commits", err)
		same("whether it was created", txn.Succeeded, expected)
		if !expected {
			same("what was there", string(txn.Responses[0].GetResponseRange().Kvs[0].Value), "x")
		}
	}
	nested := clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete("new")}, nil)
	txn, err := client.Txn(ctx).Then(nested, clientv3.OpGet("new")).Commit()
	must("commits a transaction in a transaction", err)
	same("what it has deleted", txn.Responses[0].GetResponseTxn().Responses[0].GetResponseDeleteRange().Deleted, int64(1))
	same("what is left", txn.Responses[1].GetResponseRange().Count, int64(0))
	fmt.Println("txn: ok")

	deleted, err := client.Delete(ctx, "a/", clientv3.WithPrefix(), clientv3.WithPrevKV())
	must("deletes", err)
	same("how many it has deleted", fmt.Sprint(deleted.Deleted, len(deleted.PrevKvs)), "3 3")
	_, err = client.Compact(ctx, deleted.Header.Revision)
	must("compacts", err)
	alarms, err := client.AlarmList(ctx)
	must("lists alarms", err)
	same("alarms", len(alarms.Alarms), 0)
	fmt.Println("delete, compact, alarms: ok")

	refused := func(what string, expected error, err error) {
		if !errors.Is(err, expected) {
			same(what, fmt.Sprint(err), fmt.Sprint(expected))
		}
	}
	_, err = client.Get(ctx, "b", clientv3.WithRev(revision))
	refused("a compacted revision", rpctypes.ErrCompacted, err)
	_, err = client.Get(ctx, "b", clientv3.WithRev(deleted.Header.Revision+100))
	refused("a future revision", rpctypes.ErrFutureRev, err)
	_, err = client.Put(ctx, "", "x")
	refused("no key", rpctypes.ErrEmptyKey, err)
	_, err = client.Txn(ctx).Then(clientv3.OpPut("k", "1"), clientv3.OpPut("k", "2")).Commit()
	refused("a key twice", rpctypes.ErrDuplicateKey, err)
	_, err = client.Txn(ctx).Then(make129()...).Commit()
	refused("too many operations", rpctypes.ErrTooManyOps, err)
	_, err = client.Put(ctx, "large", strings.Repeat("x", 1_600_000))
	refused("too much in one request", rpctypes.ErrRequestTooLarge, err)
	fmt.Println("refusals: ok")

	watches(ctx, client)
	leases(ctx, client)
	maintenance(ctx, client)
	users(ctx, client)
}

func make129() []clientv3.Op {
	operations := make([]clientv3.Op, 129)
	for number := range operations {
		operations[number] = clientv3.OpGet(fmt.Sprint(number))
	}
	return operations
}

func must(what string, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", what, err)
		os.Exit(1)
	}
}

func same[T comparable](what string, found, expected T) {
	if found != expected {
		fmt.Fprintf(os.Stderr, "%s: %v, and not %v\n", what, found, expected)
		os.Exit(1)
	}
}
