// Measures quorate beside etcd as they are deployed: with mutual TLS, and a certificate as identity.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

var (
	quorate  = flag.String("quorate", "", "the quorate binary; without it, only etcd is measured")
	etcd     = flag.String("etcd", "", "the etcd binary, with etcdutl beside it; without it, only quorate is measured")
	duration = flag.Duration("duration", 3*time.Second, "how long each load of requests lasts")
	load     = flag.Float64("load", 1, "a multiplier for the fixed request rates")
	lists    = flag.String("lists", "1,4,8", "in 'lists': how many run at once")
	listMB   = flag.Int("list-mb", 228, "in 'lists', 'hash' and 'snapshot': the megabytes of the objects")
	readers  = flag.Int("readers", 120, "in 'slow': how many clients read slowly")
	keys     = flag.Int("keys", 1_000_000, "in 'delete': how many keys are deleted")
	storeMB  = flag.Int("store-mb", 256, "in 'store': the megabytes of the values")
	value    = flag.Int("value-bytes", 4096, "in 'store': the size of a value")
	costKeys = flag.Int("cost-keys", 5000, "in 'costs': how many keys of 1 KB the store has")
	verbose  = flag.Bool("v", false, "show the members' process ids and warnings, and each figure at once")
)

// Each scenario runs on a fresh cluster.
type scenario struct {
	name    string
	members int
	run     func(*cluster)
}

var scenarios = []scenario{
	{"put", 3, puts}, {"get", 3, gets}, {"update", 3, updates}, {"page", 3, pages}, {"slow", 3, pagesBesideSlowReaders},
	{"renew", 3, renewals}, {"arrivals", 3, arrivals}, {"freshness", 3, freshness},
	{"lists", 3, duringLists}, {"delete", 3, duringDelete}, {"hash", 3, duringHash}, {"snapshot", 3, duringSnapshot},
	{"store", 1, largeStore}, {"costs", 1, costs}, {"join", 1, costOfCatchingUp},
}

func main() {
	flag.Usage = usage
	flag.Parse()
	servers, chosen := chosenServers(), chosenScenarios()
	if len(servers) == 0 || *duration <= 0 || *load <= 0 || min(*listMB, *readers, *keys, *storeMB, *value, *costKeys) <= 0 {
		usage()
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	go func() { <-interrupted; exit(3) }()
	printHeading(servers)
	for _, scenario := range chosen {
		var columns [][]metric
		for _, server := range servers {
			cluster := startCluster(server, scenario.members)
			scenario.run(cluster)
			cluster.stop()
			columns = append(columns, cluster.metrics)
		}
		printMetrics(columns)
	}
}

func usage() {
	var names []string
	for _, scenario := range scenarios {
		names = append(names, scenario.name)
	}
	fmt.Fprintf(os.Stderr, "usage: scale [-quorate PATH] [-etcd PATH] [FLAGS] [%s]...\n", strings.Join(names, "|"))
	flag.PrintDefaults()
	os.Exit(2)
}

func chosenServers() (servers []server) {
	if *quorate != "" {
		servers = append(servers, server{"quorate", []string{*quorate, "serve"}, []string{*quorate, "restore"}})
	}
	if *etcd != "" {
		servers = append(servers, server{"etcd", []string{*etcd}, []string{*etcd + "utl", "snapshot", "restore"}})
	}
	return servers
}

func chosenScenarios() (chosen []scenario) {
	if flag.NArg() == 0 {
		return scenarios
	}
	for _, name := range flag.Args() {
		at := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
		if at < 0 {
			usage()
		}
		chosen = append(chosen, scenarios[at])
	}
	return chosen
}

func must(action string, err error) {
	if err != nil {
		exiting.Do(func() {
			fmt.Fprintf(os.Stderr, "cannot %s: %v\n", action, err)
			stopRunning()
			os.Exit(2)
		})
	}
}

// Only the first failure is reported: the others follow from stopping the cluster.
var exiting sync.Once

func exit(code int) {
	exiting.Do(func() {
		stopRunning()
		os.Exit(code)
	})
}
