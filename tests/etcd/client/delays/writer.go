// Puts a key again and again while a situation lasts, and times each put.

package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/client/v3"
)

const (
	writtenKey       = "load"
	pauseBetweenPuts = 20 * time.Millisecond
)

// The puts of one writer.
type puts struct {
	answered []period
	failed   int
}

// startWriter returns a function that waits for the current put, and stops the writer.
func startWriter(ctx context.Context, client *clientv3.Client) (stop func() puts) {
	stopping := make(chan struct{})
	result := make(chan puts)
	go func() {
		var written puts
		for {
			begin := time.Now()
			if _, err := client.Put(ctx, writtenKey, "value"); err != nil {
				fmt.Fprintln(os.Stderr, "a put fails:", err)
				written.failed++
			} else {
				written.answered = append(written.answered, period{begin, time.Now()})
			}
			select {
			case <-stopping:
				result <- written
				return
			case <-time.After(pauseBetweenPuts):
			}
		}
	}()
	return func() puts {
		close(stopping)
		return <-result
	}
}
