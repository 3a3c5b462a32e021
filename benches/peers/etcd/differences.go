package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"time"
)

// What one server did, case by case.
type transcript struct {
	// The command that starts the server, without flags.
	command  []string
	dir      string
	cases    []string
	outcomes map[string]string
}

func (t *transcript) record(name, outcome string) {
	t.cases = append(t.cases, name)
	t.outcomes[name] = outcome
}

// Starts a new single member, and waits until it is healthy. Returns its address for clients.
func (t *transcript) start(scheme string, flags ...string) (address string, stop func()) {
	dir, err := os.MkdirTemp(t.dir, "member")
	must("create a directory", err)
	addresses := freeAddresses(3)
	client, peer, metrics := scheme+"://"+addresses[0], "http://"+addresses[1], "http://"+addresses[2]
	server := exec.Command(t.command[0], slices.Concat(t.command[1:], flags, []string{
		"--name", "m", "--data-dir", dir, "--initial-cluster", "m=" + peer, "--bcrypt-cost", "4",
		"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-metrics-urls", metrics,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer})...)
	must("run "+t.command[0], server.Start())
	stop = sync.OnceFunc(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		_ = os.RemoveAll(dir)
	})
	beforeExit(stop)
	waitUntil(t.command[0]+" is healthy", func() bool {
		response, err := http.Get(metrics + "/health")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return addresses[0], stop
}

func waitUntil(what string, holds func() bool) {
	for begun := time.Now(); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			must("wait until "+what, os.ErrDeadlineExceeded)
		}
	}
}

// Runs a suite against both programs, and prints the differences. Returns the exit code.
func compareSuite(suite func(*transcript), accepted []acceptedDifference, quorate, etcd string) int {
	dir, err := os.MkdirTemp("", "beside-etcd")
	must("create a directory", err)
	defer os.RemoveAll(dir)
	beforeExit(func() { _ = os.RemoveAll(dir) })
	theirs := &transcript{command: []string{etcd}, dir: dir, outcomes: map[string]string{}}
	ours := &transcript{command: []string{quorate, "serve"}, dir: dir, outcomes: map[string]string{}}
	var both sync.WaitGroup
	both.Go(func() { suite(theirs) })
	both.Go(func() { suite(ours) })
	both.Wait()

	counts, unexpected := make([]int, len(accepted)), 0
	for _, name := range theirs.cases {
		expected, found := theirs.outcomes[name], ours.outcomes[name]
		if expected == found {
			continue
		}
		label := "DIFFERS"
		covers := func(known acceptedDifference) bool { return known.covers(name, expected, found) }
		if known := slices.IndexFunc(accepted, covers); known >= 0 {
			counts[known]++
			label = fmt.Sprintf("accepted [%d]", known+1)
		} else {
			unexpected++
		}
		fmt.Printf("%s: %s\n  etcd:    %.300s\n  quorate: %.300s\n", label, name, expected, found)
	}
	fmt.Println("\nAccepted differences:")
	for i, known := range accepted {
		fmt.Printf("[%d] %d cases: %s\n", i+1, counts[i], known.reason)
	}
	fmt.Printf("\n%d cases, %d other differences\n", len(theirs.cases), unexpected)
	return min(unexpected, 1)
}

// A difference that etcd-compatibility.md explains, by patterns for the case's name and for both outcomes.
type acceptedDifference struct {
	name, etcd, quorate string
	// Whether the outcomes have to be equal apart from what the patterns match.
	isRestEqual bool
	reason      string
}

func (a acceptedDifference) covers(name, etcd, quorate string) bool {
	matches := func(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
	rest := func(pattern, text string) string { return regexp.MustCompile(pattern).ReplaceAllString(text, "") }
	return matches(a.name, name) && matches(a.etcd, etcd) && matches(a.quorate, quorate) &&
		(!a.isRestEqual || rest(a.etcd, etcd) == rest(a.quorate, quorate))
}
