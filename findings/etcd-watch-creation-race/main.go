// Opens watches "from now" with previous values on a key that is being overwritten, for a minute at most.
// The argument is an endpoint of etcd.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func dial() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:], Logger: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func main() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	writer := dial()
	if _, err := writer.Put(ctx, "k", "first"); err != nil {
		log.Fatal(err)
	}
	var watches, withoutPrevious, early atomic.Int64
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for ctx.Err() == nil {
				_, _ = writer.Put(ctx, "k", "v")
			}
		})
	}
	watch := func(client *clientv3.Client) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		responses := client.Watch(ctx, "k", clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
		created, first := <-responses, <-responses
		if !created.Created || len(first.Events) == 0 {
			return
		}
		watches.Add(1)
		event, at := first.Events[0], created.Header.Revision
		if event.PrevKv == nil && withoutPrevious.Add(1) == 1 {
			fmt.Printf("version %d of the key came without its previous value\n", event.Kv.Version)
		}
		if event.Kv.ModRevision < at && early.Add(1) == 1 {
			fmt.Printf("a watch that was created at revision %d got revision %d\n", at, event.Kv.ModRevision)
		}
		if withoutPrevious.Load() > 0 && early.Load() > 0 {
			stop()
		}
	}
	for range 4 {
		client := dial()
		for range 8 {
			all.Go(func() {
				for ctx.Err() == nil {
					watch(client)
				}
			})
		}
	}
	all.Wait()
	fmt.Printf("%d watches: %d without a previous value, %d early\n", watches.Load(), withoutPrevious.Load(), early.Load())
}
