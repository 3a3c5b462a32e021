// Asks a member of quorate and one of etcd the same, and compares their answers.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

func main() {
	quorate := flag.String("quorate", "", "the program to compare")
	seed := flag.Int64("seed", 0, "what the requests are drawn from; 0: a fresh one")
	count := flag.Int("requests", 20000, "how many requests both get")
	shown := flag.Int("show", 10, "how many differences to show")
	fast := flag.Bool("speed", false, "measure what each needs, instead of comparing answers")
	moves := flag.Bool("move", false, "move a store to quorate and back, instead of comparing answers")
	nothing := flag.String("nothing", "", "with -speed: the program of ../nothing, to measure it as well")
	beside := flag.String("handover", "", "measure the gap when a leader stops, beside this program of etcd's")
	etcd := flag.String("serve-etcd", "", "serve etcd from this directory, for another process of this program")
	flag.Parse()
	if *etcd != "" {
		serveEtcd(*etcd)
		return
	}
	if *quorate == "" {
		fmt.Fprintln(os.Stderr, "usage: beside-etcd -quorate PATH [-seed N] [-requests N] [-move | -speed [-nothing PATH] | -handover PATH]")
		os.Exit(2)
	}
	if *fast {
		dir, err := os.MkdirTemp("", "beside-etcd")
		must("makes a directory", err)
		defer os.RemoveAll(dir)
		speed(*quorate, *nothing, dir)
		return
	}
	if *beside != "" {
		dir, err := os.MkdirTemp("", "beside-etcd")
		must("makes a directory", err)
		defer os.RemoveAll(dir)
		handover(*quorate, *beside, dir)
		return
	}
	if *seed == 0 {
		*seed = time.Now().UnixNano() % 1_000_000_000
	}
	if *moves {
		dir, err := os.MkdirTemp("", "beside-etcd")
		must("makes a directory", err)
		result := move(*quorate, *seed, *count, dir)
		_ = os.RemoveAll(dir)
		os.Exit(result)
	}
	os.Exit(compare(*quorate, *seed, *count, *shown))
}

func compare(program string, seed int64, count, shown int) int {
	dir, err := os.MkdirTemp("", "beside-etcd")
	must("makes a directory", err)
	defer os.RemoveAll(dir)
	theirs, stopTheirs := startEtcd(dir)
	defer stopTheirs()
	ours := startQuorate(program, dir)
	defer ours.stop()

	sides := [2]*side{newSide("etcd", theirs), newSide("quorate", ours.address)}
	draw := &draw{Rand: rand.New(rand.NewSource(seed)), revision: 1}
	differ := 0
	for number := 0; number < count; number++ {
		ask := draw.request()
		answers := [2]answer{ask.of(sides[0]), ask.of(sides[1])}
		draw.note(answers[0])
		if answers[0].text == answers[1].text {
			continue
		}
		differ++
		if differ <= shown {
			fmt.Printf("request %d: %s\n  etcd:    %s\n  quorate: %s\n", number, ask, answers[0].text, answers[1].text)
		}
		if answers[0].revision != answers[1].revision && answers[0].revision*answers[1].revision != 0 {
			fmt.Println("  one of them has written, and the other has not: the rest is not compared")
			break
		}
	}
	differ += compareWatches(sides, shown)
	fmt.Printf("%d requests from seed %d, revision %d: %d answers differ\n", count, seed, draw.revision, differ)
	if differ > 0 {
		return 1
	}
	return 0
}

// One of the two, and everything that is asked of it.
type side struct {
	name    string
	kv      pb.KVClient
	lease   pb.LeaseClient
	alarms  pb.MaintenanceClient
	watches *watching
}

func newSide(name, address string) *side {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must("connects to "+name, err)
	return &side{
		name:    name,
		kv:      pb.NewKVClient(connection),
		lease:   pb.NewLeaseClient(connection),
		alarms:  pb.NewMaintenanceClient(connection),
		watches: watch(pb.NewWatchClient(connection)),
	}
}

func must(what string, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", what, err)
		os.Exit(2)
	}
}

func within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	time.AfterFunc(limit, cancel)
	return ctx
}

func withToken(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}
