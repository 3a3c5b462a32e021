package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	handoverRounds = 15
	// No put waits for the one before, so that a lost put does not count as a gap.
	putInterval = 5 * time.Millisecond
	putTimeout  = 3 * time.Second
)

// Measures the longest gap between a follower's responses to puts while the leader shuts down.
func handover(quorate, etcd, dir string) {
	servers := []struct {
		name    string
		command []string
		gaps    []time.Duration
		failed  int
	}{{name: "quorate", command: []string{quorate, "serve"}}, {name: "etcd", command: []string{etcd}}}
	for range handoverRounds {
		for i := range servers {
			server := &servers[i]
			gap, failed := stopLeader(server.command, dir)
			server.gaps, server.failed = append(server.gaps, gap.Round(time.Millisecond)), server.failed+failed
		}
	}
	for _, server := range servers {
		slices.Sort(server.gaps)
		fmt.Printf("%-8s longest gap: median %v, from %v to %v in %d rounds; %d puts failed\n", server.name,
			server.gaps[handoverRounds/2], server.gaps[0], server.gaps[handoverRounds-1], handoverRounds, server.failed)
	}
}

// Runs one round on a new cluster. Returns the longest gap after SIGTERM, and how many puts failed.
func stopLeader(command []string, dir string) (longest time.Duration, failed int) {
	members, stop := startThree(command, dir)
	defer stop()
	leader := slices.IndexFunc(members, func(member clusterMember) bool {
		status, err := pb.NewMaintenanceClient(member.connection).Status(withTimeout(time.Minute), &pb.StatusRequest{})
		must("get a member's status", err)
		return status.Leader == status.Header.MemberId
	})
	follower := pb.NewKVClient(members[(leader+1)%3].connection)

	var lock sync.Mutex
	var puts sync.WaitGroup
	startTime := time.Now()
	signalled, lastResponse := startTime.Add(time.Second), startTime
	time.AfterFunc(time.Until(signalled), func() { _ = members[leader].process.Process.Signal(syscall.SIGTERM) })
	for ; time.Since(signalled) < putTimeout; time.Sleep(putInterval) {
		puts.Go(func() {
			_, err := follower.Put(withTimeout(putTimeout), &pb.PutRequest{Key: []byte("key")})
			lock.Lock()
			defer lock.Unlock()
			if err != nil {
				failed++
				return
			}
			if time.Now().After(signalled) {
				longest = max(longest, time.Since(lastResponse))
			}
			lastResponse = time.Now()
		})
	}
	// The last gap counts too, in case the cluster has not come back.
	lock.Lock()
	longest = max(longest, time.Since(lastResponse))
	lock.Unlock()
	puts.Wait()
	return longest, failed
}

type clusterMember struct {
	process    *exec.Cmd
	connection *grpc.ClientConn
}

// Starts three members with default settings, and waits until each has answered a put.
func startThree(command []string, dir string) (members []clusterMember, stop func()) {
	dir, err := os.MkdirTemp(dir, "cluster")
	must("create a directory", err)
	addresses := freeAddresses(6)
	clients, peers := addresses[:3], addresses[3:]
	var initialCluster []string
	for i, peer := range peers {
		initialCluster = append(initialCluster, fmt.Sprintf("m%d=http://%s", i, peer))
	}
	for i := range peers {
		client, peer := "http://"+clients[i], "http://"+peers[i]
		process := exec.Command(command[0], slices.Concat(command[1:], []string{
			"--name", fmt.Sprint("m", i), "--data-dir", fmt.Sprint(dir, "/m", i),
			"--initial-cluster", strings.Join(initialCluster, ","),
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer})...)
		must("run "+command[0], process.Start())
		connection, err := grpc.NewClient(clients[i], grpc.WithTransportCredentials(insecure.NewCredentials()))
		must("connect", err)
		members = append(members, clusterMember{process, connection})
	}
	stop = func() {
		for _, member := range members {
			_ = member.connection.Close()
			_ = member.process.Process.Kill()
			_ = member.process.Wait()
		}
		_ = os.RemoveAll(dir)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, member := range members {
		put := &pb.PutRequest{Key: []byte("key")}
		if _, err := pb.NewKVClient(member.connection).Put(ctx, put, grpc.WaitForReady(true)); err != nil {
			stop()
			must("wait for "+command[0], err)
		}
	}
	return members, stop
}

func freeAddresses(count int) (addresses []string) {
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must("find a free port", err)
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses
}
