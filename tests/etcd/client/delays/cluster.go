// Starts three members on loopback, with delays between them or in their system calls.

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	memberCount   = 3
	shownLogLines = 30
)

type cluster struct {
	folder     string
	clientURLs []string
	// Each member's file of delayed system calls.
	traces    []string
	proxies   []net.Listener
	processes []*exec.Cmd
	// What all members print.
	log *os.File
}

// startCluster returns a cluster that has to be stopped, also with an error.
func startCluster(ctx context.Context, server []string, situation situation) (*cluster, error) {
	started := &cluster{}
	var err error
	if started.folder, err = os.MkdirTemp("", "delays"); err != nil {
		return started, err
	}
	if started.log, err = os.Create(filepath.Join(started.folder, "log")); err != nil {
		return started, err
	}
	var founders []string
	for number := range memberCount {
		proxy, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return started, err
		}
		started.proxies = append(started.proxies, proxy)
		founders = append(founders, fmt.Sprintf("m%d=http://%s", number, proxy.Addr()))
	}
	addresses, err := freeAddresses(2 * memberCount)
	if err != nil {
		return started, err
	}
	for number, proxy := range started.proxies {
		name := fmt.Sprintf("m%d", number)
		clientURL := "http://" + addresses[2*number]
		peerAddress := addresses[2*number+1]
		trace := filepath.Join(started.folder, name+".trace")
		go forward(proxy, peerAddress, situation.roundTrip/2)
		command := slices.Concat(situation.disk.commandPrefix(trace), server, situation.flags, []string{
			"--name", name, "--data-dir", filepath.Join(started.folder, name),
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
			"--listen-peer-urls", "http://" + peerAddress,
			"--initial-advertise-peer-urls", "http://" + proxy.Addr().String(),
			"--initial-cluster", strings.Join(founders, ","),
		})
		process := exec.CommandContext(ctx, command[0], command[1:]...)
		process.Stderr = started.log
		if err := process.Start(); err != nil {
			return started, err
		}
		started.processes = append(started.processes, process)
		started.clientURLs = append(started.clientURLs, clientURL)
		started.traces = append(started.traces, trace)
	}
	return started, nil
}

func (started *cluster) stop() {
	for _, process := range started.processes {
		process.Process.Kill()
	}
	for _, process := range started.processes {
		process.Wait()
	}
	for _, proxy := range started.proxies {
		proxy.Close()
	}
	started.log.Close()
	os.RemoveAll(started.folder)
}

// printLog shows the last lines that the members have printed.
func (started *cluster) printLog() {
	// Without a log there is nothing to show.
	text, _ := os.ReadFile(started.log.Name())
	lines := strings.SplitAfter(string(text), "\n")
	fmt.Fprint(os.Stderr, strings.Join(lines[max(0, len(lines)-shownLogLines):], ""))
}

// connect waits for a leader, and returns a client of only that member, or of only another one.
func (started *cluster) connect(ctx context.Context, atLeader bool) (*clientv3.Client, error) {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		url := started.clientURLs[attempt%memberCount]
		// The client gives a lease up whose first renewal takes a second longer than this.
		config := clientv3.Config{Endpoints: []string{url}, DialTimeout: ttlSeconds * time.Second, Logger: zap.NewNop()}
		client, err := clientv3.New(config)
		if err != nil {
			return nil, err
		}
		status, err := client.Status(ctx, url)
		if err == nil && status.Leader != 0 && (status.Leader == status.Header.MemberId) == atLeader {
			if _, err := client.Put(ctx, writtenKey, "first"); err == nil {
				return client, nil
			}
		}
		client.Close()
		time.Sleep(100 * time.Millisecond)
	}
	return nil, fmt.Errorf("finds no leader: %w", ctx.Err())
}

// currentTerm asks with a linearizable read, which a deposed leader cannot answer with its old term.
func currentTerm(ctx context.Context, client *clientv3.Client) (uint64, error) {
	answer, err := client.Get(ctx, writtenKey)
	if err != nil {
		return 0, fmt.Errorf("asks for the term: %w", err)
	}
	return answer.Header.RaftTerm, nil
}

// freeAddresses returns addresses that were free a moment ago.
func freeAddresses(count int) ([]string, error) {
	var addresses []string
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}
