// Uses a cluster with etcd's own client, while its members are far apart or their disks are slow.
//
// It ends with 1 if quorate holds an election, fails a put, loses a lease, or lets no put pass a slow read
// or a removal. Given an etcd, it measures that too, and judges only quorate. Slow disks need strace.
//
//	go run . -quorate PATH [-etcd PATH] [SITUATION…]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/v3"
)

// A situation takes less than a minute, unless a server hangs.
const situationTimeout = 5 * time.Minute

// Each situation gets a fresh cluster.
type situation struct {
	name       string
	title      string
	roundTrip  time.Duration
	disk       slowDisk
	flags      []string
	atFollower bool
	// It returns the puts that it has made meanwhile, and its own figures.
	run func(context.Context, *cluster, *clientv3.Client) (puts, []figure, error)
}

const distance = 30 * time.Millisecond

var situations = []situation{
	{name: "distance", title: "members 30 ms apart, at the leader", roundTrip: distance, run: keepLeases},
	{name: "distance", title: "members 30 ms apart, at a follower", roundTrip: distance, atFollower: true, run: keepLeases},
	{name: "syncs", title: "syncs of 200 ms, at the leader", disk: slowSyncs, run: keepLeases},
	{name: "syncs", title: "syncs of 200 ms, at a follower", disk: slowSyncs, atFollower: true, run: keepLeases},
	{name: "reads", title: "reads of 1 ms", disk: slowReads, run: listScatteredKeys},
	{name: "removals", title: "removals of 3 s", disk: slowRemovals, flags: frequentSnapshots, run: writeDuringRemovals},
}

type server struct {
	name     string
	command  []string
	isJudged bool
}

func main() {
	quorate := flag.String("quorate", "", "the program to check")
	etcd := flag.String("etcd", "", "an etcd to measure beside it")
	flag.Parse()
	chosen := situationsNamed(flag.Args())
	if *quorate == "" || chosen == nil {
		fmt.Fprintln(os.Stderr, "usage: delays -quorate PATH [-etcd PATH] [distance|syncs|reads|removals]…")
		os.Exit(2)
	}
	servers := []server{{name: "quorate", command: []string{*quorate, "serve"}, isJudged: true}}
	if *etcd != "" {
		servers = append(servers, server{name: "etcd", command: []string{*etcd}})
	}
	// A signal ends the current situation, which then stops its members.
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := 0
	for _, situation := range chosen {
		if ctx.Err() != nil || !compare(ctx, servers, situation) {
			status = 1
		}
	}
	os.Exit(status)
}

// situationsNamed returns all situations if there is no name, and nil if one is unknown.
func situationsNamed(names []string) []situation {
	if len(names) == 0 {
		return situations
	}
	var chosen []situation
	for _, name := range names {
		named := slices.DeleteFunc(slices.Clone(situations), func(other situation) bool { return other.name != name })
		if len(named) == 0 {
			return nil
		}
		chosen = append(chosen, named...)
	}
	return chosen
}

// compare prints the servers' figures side by side, and says whether quorate has passed.
func compare(ctx context.Context, servers []server, situation situation) bool {
	var names []string
	var columns [][]figure
	var complaints []string
	for _, server := range servers {
		figures, err := measure(ctx, server, situation)
		if server.isJudged {
			complaints = judge(figures, err)
		} else if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %s fails: %v\n", situation.title, server.name, err)
		}
		names = append(names, server.name)
		columns = append(columns, figures)
	}
	printRow(situation.title, names)
	printFigures(columns)
	for _, complaint := range complaints {
		fmt.Fprintf(os.Stderr, "FAILED with %s: %s\n", situation.title, complaint)
	}
	return len(complaints) == 0
}

func measure(ctx context.Context, server server, situation situation) ([]figure, error) {
	ctx, cancel := context.WithTimeout(ctx, situationTimeout)
	defer cancel()
	cluster, err := startCluster(ctx, server.command, situation)
	defer cluster.stop()
	if err != nil {
		return nil, err
	}
	figures, err := observe(ctx, cluster, situation)
	if server.isJudged && len(judge(figures, err)) > 0 {
		cluster.printLog()
	}
	return figures, err
}

// observe adds the figures that all situations have to those of this one.
func observe(ctx context.Context, cluster *cluster, situation situation) ([]figure, error) {
	client, err := cluster.connect(ctx, !situation.atFollower)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	firstTerm, err := currentTerm(ctx, client)
	if err != nil {
		return nil, err
	}
	written, figures, err := situation.run(ctx, cluster, client)
	if err != nil {
		return nil, err
	}
	if len(written.answered) == 0 {
		return nil, errors.New("answers no put")
	}
	lastTerm, err := currentTerm(ctx, client)
	if err != nil {
		return nil, err
	}
	figures = append(figures, expectNone("elections", int(lastTerm-firstTerm)), expectNone("failed puts", written.failed))
	return append(figures, latencies(written.answered)...), nil
}

func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(duration):
		return nil
	}
}
