// Lists small keys that lie scattered over a disk whose reads are slow.

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/client/v3"
)

const (
	// With a read for each, the list takes several election timeouts.
	smallKeyCount = 5000
	// A value of this size between two small ones keeps one read from fetching both. Together they are
	// five times the store's own cache.
	fillerBytes = 8000
	// A transaction may have 128 operations.
	pairsPerTransaction = 50
	// Followers wait for up to twice the election timeout of a second, so fewer slow reads prove nothing.
	minSlowReads = 2000
	// etcd's list is over at once, and a few puts would not show its slowest.
	minWritingTime = 10 * time.Second
)

var slowReads = slowDisk{calls: "pread64", delay: time.Millisecond}

// listScatteredKeys counts the reads that were held during the list, and the puts that got through.
func listScatteredKeys(ctx context.Context, started *cluster, client *clientv3.Client) (puts, []figure, error) {
	if err := scatterKeys(ctx, client); err != nil {
		return puts{}, nil, err
	}
	stopWriter := startWriter(ctx, client)
	list, err := listSmallKeys(ctx, client)
	if err == nil {
		err = sleep(ctx, minWritingTime-list.length())
	}
	written := stopWriter()
	if err != nil {
		return written, nil, err
	}
	readCount := 0
	for _, trace := range started.traces {
		reads, err := slowReads.heldCalls(trace)
		if err != nil {
			return written, nil, err
		}
		readCount = max(readCount, list.count(reads))
	}
	return written, []figure{
		milliseconds("the list", list.length()),
		expectAtLeast(minSlowReads, "slow reads during it", readCount),
		expectAtLeast(1, "puts during it", list.count(written.answered)),
	}, nil
}

func scatterKeys(ctx context.Context, client *clientv3.Client) error {
	filler := strings.Repeat("x", fillerBytes)
	for first := 0; first < smallKeyCount; first += pairsPerTransaction {
		var operations []clientv3.Op
		for number := first; number < first+pairsPerTransaction; number++ {
			operations = append(operations,
				clientv3.OpPut(fmt.Sprint("small/", number), "up"),
				clientv3.OpPut(fmt.Sprint("filler/", number), filler))
		}
		if _, err := client.Txn(ctx).Then(operations...).Commit(); err != nil {
			return fmt.Errorf("fills the store: %w", err)
		}
	}
	return nil
}

func listSmallKeys(ctx context.Context, client *clientv3.Client) (period, error) {
	begin := time.Now()
	list, err := client.Get(ctx, "small/", clientv3.WithPrefix())
	if err != nil {
		return period{}, fmt.Errorf("lists: %w", err)
	}
	if len(list.Kvs) != smallKeyCount {
		return period{}, fmt.Errorf("lists %d of %d keys", len(list.Kvs), smallKeyCount)
	}
	return period{begin, time.Now()}, nil
}
