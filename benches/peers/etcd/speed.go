package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	clients          = 1000
	connections      = 100
	rounds           = 5
	requestsPerRound = keyCount / 2
	watchedPuts      = 500
	sequentialPuts   = 2_000
	keyCount         = 100_000
)

// A server under load, in a process of its own.
type peer struct {
	name        string
	process     int
	connections []*grpc.ClientConn
	metrics     map[string][]float64
}

// Linux reports processor time in hundredths of a second.
const clockTick = 10 * time.Millisecond

func (p *peer) processorTime() time.Duration {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.process))
	must("read the processor time of "+p.name, err)
	// The process name is in parentheses and may contain spaces, so the fields start after it.
	fields := strings.Fields(string(line[strings.LastIndexByte(string(line), ')')+1:]))
	user, err := strconv.Atoi(fields[11])
	must("read the processor time of "+p.name, err)
	system, err := strconv.Atoi(fields[12])
	must("read the processor time of "+p.name, err)
	return time.Duration(user+system) * clockTick
}

func (p *peer) residentMB() float64 {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.process))
	must("read the memory usage of "+p.name, err)
	pages, err := strconv.Atoi(strings.Fields(string(line))[1])
	must("read the memory usage of "+p.name, err)
	return float64(pages*os.Getpagesize()) / 1e6
}

func (p *peer) record(metric string, value float64) {
	p.metrics[metric] = append(p.metrics[metric], value)
}

// Sends requests from all clients, and records the server's processor time per request in µs.
func (p *peer) load(metric string, round int, send func(context.Context, pb.KVClient, uint32) error) {
	var next atomic.Uint32
	var all sync.WaitGroup
	before := p.processorTime()
	for client := range clients {
		kv := pb.NewKVClient(p.connections[client%connections])
		all.Add(1)
		go func() {
			defer all.Done()
			for number := next.Add(1); number <= requestsPerRound; number = next.Add(1) {
				must("measure "+metric+" at "+p.name, send(context.Background(), kv, uint32(round)*requestsPerRound+number))
			}
		}()
	}
	all.Wait()
	p.record(metric, float64((p.processorTime()-before).Nanoseconds())/1e3/requestsPerRound)
}

func key(number uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte("/speed/"), number%keyCount)
}

var value = make([]byte, 256)

func put(ctx context.Context, kv pb.KVClient, number uint32) error {
	_, err := kv.Put(ctx, &pb.PutRequest{Key: key(number), Value: value})
	return err
}

func get(ctx context.Context, kv pb.KVClient, number uint32) error {
	_, err := kv.Range(ctx, &pb.RangeRequest{Key: key(number)})
	return err
}

// Records the median latency of a single client's puts in µs.
func (p *peer) latency() {
	kv := pb.NewKVClient(p.connections[0])
	times := make([]float64, 0, sequentialPuts)
	for number := range uint32(sequentialPuts) {
		startTime := time.Now()
		must("put at "+p.name, put(context.Background(), kv, number))
		times = append(times, float64(time.Since(startTime).Nanoseconds())/1e3)
	}
	p.record("one client's put, latency", median(times))
}

// Watches one key from all clients, and records the processor time and latency per event.
func (p *peer) deliveries() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var created, done sync.WaitGroup
	created.Add(clients)
	done.Add(clients)
	startTime, delays := time.Now(), make([]float64, clients*watchedPuts)
	for client := range clients {
		stream, err := pb.NewWatchClient(p.connections[client%connections]).Watch(ctx)
		must("watch at "+p.name, err)
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("watched")}}
		must("watch at "+p.name, stream.Send(&pb.WatchRequest{RequestUnion: create}))
		go func() {
			defer done.Done()
			for seen := 0; seen < watchedPuts; {
				response, err := stream.Recv()
				must("watch at "+p.name, err)
				if response.Created {
					created.Done()
				}
				for _, event := range response.Events {
					sent := time.Duration(binary.BigEndian.Uint64(event.Kv.Value))
					delays[client*watchedPuts+seen] = (time.Since(startTime) - sent).Seconds() * 1e3
					seen++
				}
			}
		}()
	}
	created.Wait()
	before := p.processorTime()
	kv := pb.NewKVClient(p.connections[0])
	for range watchedPuts {
		stamped := append(binary.BigEndian.AppendUint64(nil, uint64(time.Since(startTime))), value[8:]...)
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("watched"), Value: stamped})
		must("put at "+p.name, err)
	}
	done.Wait()
	p.record("a delivery to one of 1,000 watchers", float64((p.processorTime()-before).Nanoseconds())/1e3/watchedPuts/clients)
	p.record("from a put to one of them, latency", median(delays))
}

func median(values []float64) float64 {
	sort.Float64s(values)
	return values[len(values)/2]
}

func connect(name string, server *process) *peer {
	p := &peer{name: name, process: server.id, metrics: map[string][]float64{}}
	for range connections {
		connection, err := grpc.NewClient(server.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		must("connect to "+name, err)
		p.connections = append(p.connections, connection)
	}
	return p
}

// Puts the same load on quorate and etcd in turn, and prints the costs.
func speed(quorate, dir string) {
	servers := []*process{startQuorate(quorate, dir), startEtcdProcess(dir)}
	names := []string{"quorate", "etcd"}
	var peers []*peer
	for number, server := range servers {
		defer server.stop()
		peers = append(peers, connect(names[number], server))
	}
	for round := range rounds {
		for _, p := range peers {
			p.load("put, 1,000 clients", round, put)
			if round == 1 {
				p.record("resident after 100,000 keys of 256 bytes", p.residentMB())
			}
		}
	}
	for round := range rounds {
		for _, p := range peers {
			p.load("get, 1,000 clients", round, get)
		}
	}
	for range rounds {
		for _, p := range peers {
			p.latency()
			p.deliveries()
		}
	}
	for _, p := range peers {
		p.record("resident at the end", p.residentMB())
	}
	fmt.Printf("%-44s", "median of 5 rounds")
	for _, p := range peers {
		fmt.Printf("%14s", p.name)
	}
	fmt.Printf("%14s", "to etcd")
	fmt.Println()
	for _, metric := range []struct{ name, unit string }{
		{"put, 1,000 clients", "µs CPU"},
		{"get, 1,000 clients", "µs CPU"},
		{"one client's put, latency", "µs"},
		{"a delivery to one of 1,000 watchers", "µs CPU"},
		{"from a put to one of them, latency", "ms"},
		{"resident after 100,000 keys of 256 bytes", "MB"},
		{"resident at the end", "MB"},
	} {
		fmt.Printf("%-44s", metric.name)
		var metrics []float64
		for _, p := range peers {
			if values := p.metrics[metric.name]; len(values) > 0 {
				metrics = append(metrics, median(values))
				fmt.Printf("%14s", fmt.Sprintf("%.1f %s", metrics[len(metrics)-1], metric.unit))
			} else {
				fmt.Printf("%14s", "")
			}
		}
		for _, other := range metrics[1:] {
			fmt.Printf("%14s", fmt.Sprintf("%.2f ×", metrics[0]/other))
		}
		fmt.Println()
	}
}
