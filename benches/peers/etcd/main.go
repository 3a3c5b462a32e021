// Sends the same requests to quorate and etcd, and compares their responses.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

func main() {
	quorate := flag.String("quorate", "", "the path of the quorate binary")
	seed := flag.Int64("seed", 0, "the seed of the random requests; 0 picks a new one")
	count := flag.Int("requests", 20000, "how many requests to send to each server")
	maxShown := flag.Int("show", 10, "how many differences to show")
	measureSpeed := flag.Bool("speed", false, "measure processor time, latency and memory, instead of comparing answers")
	migrate := flag.Bool("move", false, "move a store to quorate and back, instead of comparing answers")
	etcdBinary := flag.String("handover", "", "measure the gap when a leader stops, and compare with this etcd binary")
	compression := flag.String("compression", "", "call every method in every encoding, and compare with this etcd binary")
	auth := flag.String("auth", "", "change users and roles under open streams, and compare with this etcd binary")
	etcdDir := flag.String("serve-etcd", "", "internal: run the embedded etcd in this directory")
	flag.Parse()
	if *etcdDir != "" {
		serveEtcd(*etcdDir)
		return
	}
	if *quorate == "" {
		fmt.Fprintln(os.Stderr, "usage: beside-etcd -quorate PATH [-seed N] [-requests N] [-move | -speed | -handover PATH | -compression PATH | -auth PATH]")
		os.Exit(2)
	}
	if *compression != "" {
		os.Exit(compareSuite(compressionSuite, acceptedOfCompression, *quorate, *compression))
	}
	if *auth != "" {
		os.Exit(compareSuite(authSuite, acceptedOfAuth, *quorate, *auth))
	}
	if *measureSpeed {
		dir, err := os.MkdirTemp("", "beside-etcd")
		must("create a directory", err)
		defer os.RemoveAll(dir)
		speed(*quorate, dir)
		return
	}
	if *etcdBinary != "" {
		dir, err := os.MkdirTemp("", "beside-etcd")
		must("create a directory", err)
		defer os.RemoveAll(dir)
		handover(*quorate, *etcdBinary, dir)
		return
	}
	if *seed == 0 {
		*seed = time.Now().UnixNano() % 1_000_000_000
	}
	if *migrate {
		dir, err := os.MkdirTemp("", "beside-etcd")
		must("create a directory", err)
		result := checkMigration(*quorate, *seed, *count, dir)
		_ = os.RemoveAll(dir)
		os.Exit(result)
	}
	os.Exit(compare(*quorate, *seed, *count, *maxShown))
}

func compare(program string, seed int64, count, maxShown int) int {
	dir, err := os.MkdirTemp("", "beside-etcd")
	must("create a directory", err)
	defer os.RemoveAll(dir)
	theirs, stopTheirs := startEtcd(dir)
	defer stopTheirs()
	ours := startQuorate(program, dir)
	defer ours.stop()

	endpoints := [2]*endpoint{newEndpoint("etcd", theirs), newEndpoint("quorate", ours.address)}
	gen := &generator{Rand: rand.New(rand.NewSource(seed)), revision: 1}
	differences := 0
	for number := 0; number < count; number++ {
		request := gen.request()
		answers := [2]answer{request.sendTo(endpoints[0]), request.sendTo(endpoints[1])}
		gen.observe(answers[0])
		if answers[0].text == answers[1].text {
			continue
		}
		differences++
		if differences <= maxShown {
			fmt.Printf("request %d: %s\n  etcd:    %s\n  quorate: %s\n", number, request, answers[0].text, answers[1].text)
		}
		if answers[0].revision != answers[1].revision && answers[0].revision*answers[1].revision != 0 {
			fmt.Println("  the revisions have diverged, so the remaining requests are skipped")
			break
		}
	}
	differences += compareWatches(endpoints, maxShown)
	fmt.Printf("%d requests from seed %d, revision %d: %d answers differ\n", count, seed, gen.revision, differences)
	if differences > 0 {
		return 1
	}
	return 0
}

// The gRPC clients of one of the two servers.
type endpoint struct {
	name    string
	kv      pb.KVClient
	lease   pb.LeaseClient
	alarms  pb.MaintenanceClient
	watches *watchRecorder
}

func newEndpoint(name, address string) *endpoint {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must("connect to "+name, err)
	return &endpoint{
		name:    name,
		kv:      pb.NewKVClient(connection),
		lease:   pb.NewLeaseClient(connection),
		alarms:  pb.NewMaintenanceClient(connection),
		watches: watch(pb.NewWatchClient(connection)),
	}
}

// What `must` does before it ends the program, last first.
var cleanups struct {
	sync.Mutex
	steps []func()
}

func beforeExit(step func()) {
	cleanups.Lock()
	defer cleanups.Unlock()
	cleanups.steps = append(cleanups.steps, step)
}

func must(action string, err error) {
	if err != nil {
		cleanups.Lock()
		fmt.Fprintf(os.Stderr, "cannot %s: %v\n", action, err)
		for _, step := range slices.Backward(cleanups.steps) {
			step()
		}
		os.Exit(2)
	}
}

func withTimeout(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	time.AfterFunc(limit, cancel)
	return ctx
}

func withToken(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}
