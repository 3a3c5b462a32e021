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

// An etcd of one member in this process.
func startEtcd(dir string) (string, func()) {
	config := embed.NewConfig()
	config.Dir = filepath.Join(dir, "etcd")
	config.LogLevel = "panic"
	any, err := url.Parse("http://127.0.0.1:0")
	must("parses a URL", err)
	config.ListenClientUrls, config.ListenPeerUrls = []url.URL{*any}, []url.URL{*any}
	config.AdvertiseClientUrls, config.AdvertisePeerUrls = []url.URL{*any}, []url.URL{*any}
	config.InitialCluster = config.InitialClusterFromName(config.Name)
	server, err := embed.StartEtcd(config)
	must("starts etcd", err)
	select {
	case <-server.Server.ReadyNotify():
	case <-time.After(time.Minute):
		must("starts etcd", os.ErrDeadlineExceeded)
	}
	return server.Clients[0].Addr().String(), server.Close
}

// What a server is told that says where it serves.
type ready struct {
	ClientURLs []string `json:"client_urls"`
}

// Serves etcd until the process is told to stop, and says where.
func serveEtcd(dir string) {
	address, stop := startEtcd(dir)
	line, err := json.Marshal(ready{[]string{"http://" + address}})
	must("says where etcd serves", err)
	fmt.Println(string(line))
	told := make(chan os.Signal, 1)
	signal.Notify(told, os.Interrupt, syscall.SIGTERM, syscall.SIGTERM)
	<-told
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
	must("runs "+program, err)
	must("runs "+program, command.Start())
	line, err := bufio.NewReader(out).ReadBytes('\n')
	must("waits for "+program, err)
	var ready ready
	must("reads where "+program+" serves", json.Unmarshal(line, &ready))
	address, err := url.Parse(ready.ClientURLs[0])
	must("reads where "+program+" serves", err)
	return &process{command.Process.Pid, address.Host, func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		_ = command.Wait()
	}}
}

func startQuorate(program, dir string) *process {
	any := "http://127.0.0.1:0"
	return start(program, "serve", "--format", "json", "--log-level", "warn", "--data-dir", filepath.Join(dir, "quorate"),
		"--listen-client-urls", any, "--listen-peer-urls", any)
}

// This program again, as an etcd.
func startItself(dir string) *process {
	program, err := os.Executable()
	must("finds itself", err)
	return start(program, "-serve-etcd", dir)
}
