package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
)

// Starts a single-member etcd in this process. Returns its address and a function that stops it.
func startEtcd(dir string) (string, func()) {
	config := embed.NewConfig()
	config.Dir = filepath.Join(dir, "etcd")
	config.LogLevel = "panic"
	anyPort, err := url.Parse("http://127.0.0.1:0")
	must("parse a URL", err)
	config.ListenClientUrls, config.ListenPeerUrls = []url.URL{*anyPort}, []url.URL{*anyPort}
	config.AdvertiseClientUrls, config.AdvertisePeerUrls = []url.URL{*anyPort}, []url.URL{*anyPort}
	config.InitialCluster = config.InitialClusterFromName(config.Name)
	server, err := embed.StartEtcd(config)
	must("start etcd", err)
	select {
	case <-server.Server.ReadyNotify():
	case <-time.After(time.Minute):
		must("start etcd", os.ErrDeadlineExceeded)
	}
	return server.Clients[0].Addr().String(), server.Close
}

// The JSON line that a server prints once it is listening.
type ready struct {
	ClientURLs []string `json:"client_urls"`
}

// Starts etcd, prints its address, and serves until SIGINT or SIGTERM.
func serveEtcd(dir string) {
	address, stop := startEtcd(dir)
	line, err := json.Marshal(ready{[]string{"http://" + address}})
	must("encode etcd's address", err)
	fmt.Println(string(line))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGTERM)
	<-signals
	stop()
}

// A server in a process of its own.
type process struct {
	id      int
	address string
	stop    func()
}

func start(program string, arguments ...string) *process {
	command := exec.Command(program, arguments...)
	command.Stderr = os.Stderr
	out, err := command.StdoutPipe()
	must("run "+program, err)
	must("run "+program, command.Start())
	line, err := bufio.NewReader(out).ReadBytes('\n')
	must("wait for "+program, err)
	var ready ready
	must("read the address of "+program, json.Unmarshal(line, &ready))
	address, err := url.Parse(ready.ClientURLs[0])
	must("read the address of "+program, err)
	return &process{command.Process.Pid, address.Host, func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		_ = command.Wait()
	}}
}

func startQuorate(program, dir string) *process {
	anyPort := "http://127.0.0.1:0"
	return start(program, "serve", "--format", "json", "--log-level", "warn", "--data-dir", filepath.Join(dir, "quorate"),
		"--listen-client-urls", anyPort, "--listen-peer-urls", anyPort)
}

// Runs the embedded etcd in a child process, so that it can be measured apart from the clients.
func startEtcdProcess(dir string) *process {
	program, err := os.Executable()
	must("find this executable", err)
	return start(program, "-serve-etcd", dir)
}
