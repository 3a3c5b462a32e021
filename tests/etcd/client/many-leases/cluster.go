// Starts three members on loopback, with delays between them or in their syncs.

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const memberCount = 3

type cluster struct {
	clientURLs []string
	folder     string
	proxies    []net.Listener
	processes  []*exec.Cmd
}

// startCluster returns a cluster that has to be stopped, also with an error.
func startCluster(server []string, situation situation) (*cluster, error) {
	started := &cluster{}
	var err error
	if started.folder, err = os.MkdirTemp("", "many-leases"); err != nil {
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
		go forward(proxy, peerAddress, situation.roundTrip/2)
		command := append(slowSyncs(situation.syncTime), server...)
		command = append(command, "--name", name, "--data-dir", filepath.Join(started.folder, name),
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
			"--listen-peer-urls", "http://"+peerAddress,
			"--initial-advertise-peer-urls", "http://"+proxy.Addr().String(),
			"--initial-cluster", strings.Join(founders, ","), "--log-level", "error")
		process := exec.Command(command[0], command[1:]...)
		process.Stderr = os.Stderr
		if err := process.Start(); err != nil {
			return started, err
		}
		started.processes = append(started.processes, process)
		started.clientURLs = append(started.clientURLs, clientURL)
	}
	return started, nil
}

func (started *cluster) stop() {
	for _, process := range started.processes {
		process.Process.Kill()
		process.Wait()
	}
	for _, proxy := range started.proxies {
		proxy.Close()
	}
	os.RemoveAll(started.folder)
}

// slowSyncs is the prefix of a command whose syncs take this long. With -D the server stays our child.
func slowSyncs(delay time.Duration) []string {
	if delay == 0 {
		return nil
	}
	inject := fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%dms", delay.Milliseconds())
	return []string{"strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e", inject}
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

// forward passes each connection on to a member, with this delay in each direction.
func forward(proxy net.Listener, member string, delay time.Duration) {
	for {
		near, err := proxy.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", member)
		if err != nil {
			near.Close()
			continue
		}
		go copyLate(near, far, delay)
		go copyLate(far, near, delay)
	}
}

// copyLate delays each piece from its own arrival, so that the delay does not limit the throughput.
func copyLate(to, from net.Conn, delay time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	pieces := make(chan piece, 4096)
	go func() {
		defer close(pieces)
		buffer := make([]byte, 64<<10)
		for {
			length, err := from.Read(buffer)
			if err != nil {
				return
			}
			pieces <- piece{append([]byte(nil), buffer[:length]...), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for piece := range pieces {
		time.Sleep(time.Until(piece.due))
		// If the other side is gone, the copy in the other direction ends this one.
		to.Write(piece.bytes)
	}
}
