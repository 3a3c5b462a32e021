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
	clients     = 1000
	connections = 100
	rounds      = 5
	// So many requests each round.
	requests = keyCount / 2
	writes   = 500
	alone    = 2_000
	keyCount = 100_000
)

// A server under load, in a process of its own.
type peer struct {
	name        string
	process     int
	connections []*grpc.ClientConn
	figures     map[string][]float64
}

// How the processor's time is counted: a hundredth of a second, everywhere on Linux.
const tick = 10 * time.Millisecond

func (p *peer) processorTime() time.Duration {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.process))
	must("reads what "+p.name+" has used", err)
	// Its name, which may hold anything, stands in brackets.
	fields := strings.Fields(string(line[strings.LastIndexByte(string(line), ')')+1:]))
	user, err := strconv.Atoi(fields[11])
	must("reads what "+p.name+" has used", err)
	system, err := strconv.Atoi(fields[12])
	must("reads what "+p.name+" has used", err)
	return time.Duration(user+system) * tick
}

func (p *peer) resident() float64 {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.process))
	must("reads what "+p.name+" holds", err)
	pages, err := strconv.Atoi(strings.Fields(string(line))[1])
	must("reads what "+p.name+" holds", err)
	return float64(pages*os.Getpagesize()) / 1e6
}

func (p *peer) note(what string, value float64) {
	p.figures[what] = append(p.figures[what], value)
}

// Lets all clients ask, and notes the processor's time of the server for each request, in microseconds.
func (p *peer) load(what string, round int, ask func(context.Context, pb.KVClient, uint32) error) {
	var next atomic.Uint32
	var all sync.WaitGroup
	before := p.processorTime()
	for client := range clients {
		kv := pb.NewKVClient(p.connections[client%connections])
		all.Add(1)
		go func() {
			defer all.Done()
			for number := next.Add(1); number <= requests; number = next.Add(1) {
				must(what+" at "+p.name, ask(context.Background(), kv, uint32(round)*requests+number))
			}
		}()
	}
	all.Wait()
	p.note(what, float64((p.processorTime()-before).Nanoseconds())/1e3/requests)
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

// How long one client waits for a put, in microseconds.
func (p *peer) latency() {
	kv := pb.NewKVClient(p.connections[0])
	times := make([]float64, 0, alone)
	for number := range uint32(alone) {
		begun := time.Now()
		must("puts at "+p.name, put(context.Background(), kv, number))
		times = append(times, float64(time.Since(begun).Nanoseconds())/1e3)
	}
	p.note("one client's put, latency", median(times))
}

// Lets a thousand watch one key, and notes the processor's time for each event that one of them gets.
func (p *peer) deliveries() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var created, done sync.WaitGroup
	created.Add(clients)
	done.Add(clients)
	begun, delays := time.Now(), make([]float64, clients*writes)
	for client := range clients {
		stream, err := pb.NewWatchClient(p.connections[client%connections]).Watch(ctx)
		must("watches at "+p.name, err)
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("watched")}}
		must("watches at "+p.name, stream.Send(&pb.WatchRequest{RequestUnion: create}))
		go func() {
			defer done.Done()
			for seen := 0; seen < writes; {
				response, err := stream.Recv()
				must("watches at "+p.name, err)
				if response.Created {
					created.Done()
				}
				for _, event := range response.Events {
					sent := time.Duration(binary.BigEndian.Uint64(event.Kv.Value))
					delays[client*writes+seen] = (time.Since(begun) - sent).Seconds() * 1e3
					seen++
				}
			}
		}()
	}
	created.Wait()
	before := p.processorTime()
	kv := pb.NewKVClient(p.connections[0])
	for range writes {
		stamped := append(binary.BigEndian.AppendUint64(nil, uint64(time.Since(begun))), value[8:]...)
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("watched"), Value: stamped})
		must("puts at "+p.name, err)
	}
	done.Wait()
	p.note("a delivery to one of 1,000 watchers", float64((p.processorTime()-before).Nanoseconds())/1e3/writes/clients)
	p.note("from a put to one of them, latency", median(delays))
}

func median(values []float64) float64 {
	sort.Float64s(values)
	return values[len(values)/2]
}

func connect(name string, server *process) *peer {
	p := &peer{name: name, process: server.id, figures: map[string][]float64{}}
	for range connections {
		connection, err := grpc.NewClient(server.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		must("connects to "+name, err)
		p.connections = append(p.connections, connection)
	}
	return p
}

// Puts the same load on a service that does nothing, on etcd and on quorate, in turns, and prints what each needs.
func speed(quorate, nothing, dir string) {
	servers := []*process{startQuorate(quorate, dir), startItself(dir)}
	names := []string{"quorate", "etcd"}
	if nothing != "" {
		servers, names = append(servers, start(nothing)), append(names, "gRPC alone")
	}
	var peers []*peer
	for number, server := range servers {
		defer server.stop()
		peers = append(peers, connect(names[number], server))
	}
	for round := range rounds {
		for _, p := range peers {
			p.load("put, 1,000 clients", round, put)
			if round == 1 && p.name != "gRPC alone" {
				p.note("resident after 100,000 keys of 256 bytes", p.resident())
			}
		}
	}
	for round := range rounds {
		for _, p := range peers {
			p.load("get, 1,000 clients", round, get)
		}
	}
	for range rounds {
		for _, p := range peers[:2] {
			p.latency()
			p.deliveries()
		}
	}
	for _, p := range peers[:2] {
		p.note("resident at the end", p.resident())
	}
	fmt.Printf("%-44s", "median of 5 rounds")
	for _, p := range peers {
		fmt.Printf("%14s", p.name)
	}
	fmt.Printf("%14s", "to etcd")
	if nothing != "" {
		fmt.Printf("%14s", "to gRPC")
	}
	fmt.Println()
	for _, what := range []struct{ name, unit string }{
		{"put, 1,000 clients", "µs CPU"},
		{"get, 1,000 clients", "µs CPU"},
		{"one client's put, latency", "µs"},
		{"a delivery to one of 1,000 watchers", "µs CPU"},
		{"from a put to one of them, latency", "ms"},
		{"resident after 100,000 keys of 256 bytes", "MB"},
		{"resident at the end", "MB"},
	} {
		fmt.Printf("%-44s", what.name)
		var figures []float64
		for _, p := range peers {
			if values := p.figures[what.name]; len(values) > 0 {
				figures = append(figures, median(values))
				fmt.Printf("%14s", fmt.Sprintf("%.1f %s", figures[len(figures)-1], what.unit))
			} else {
				fmt.Printf("%14s", "")
			}
		}
		for _, other := range figures[1:] {
			fmt.Printf("%14s", fmt.Sprintf("%.2f ×", figures[0]/other))
		}
		fmt.Println()
	}
}
