package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

// The commands of quorate or of etcd.
type server struct {
	name           string
	serve, restore []string
}

type cluster struct {
	server
	dir        string
	root, user *tls.Config
	members    []*member
	metrics    []metric
	// The lock guards `started`, which the sampling goroutines read.
	lock    sync.Mutex
	started []*member
}

type member struct {
	name, address, peerURL, dir string
	process                     *exec.Cmd
	// The connections of the administrator, and of a user who may read and write /registry/.
	root, user *grpc.ClientConn
}

var current atomic.Pointer[cluster]

func stopRunning() {
	if c := current.Load(); c != nil {
		c.stop()
	}
}

func startCluster(server server, size int) *cluster {
	dir, err := os.MkdirTemp("", "scale")
	must("create a directory", err)
	authority := issue(dir, "ca", nil)
	issue(dir, "member", authority)
	c := &cluster{server: server, dir: dir, root: identity(dir, "root", authority), user: identity(dir, "apiserver", authority)}
	current.Store(c)
	c.addMembers(size)
	for _, m := range c.members {
		c.start(m, "new")
	}
	must("start "+c.name, c.await(time.Minute))
	c.enableAuthentication()
	must("start "+c.name, c.await(time.Minute))
	return c
}

// Adds members that do not run yet.
func (c *cluster) addMembers(count int) {
	for range count {
		var addresses [2]string
		for i := range addresses {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			must("find a free port", err)
			defer listener.Close()
			addresses[i] = listener.Addr().String()
		}
		name := fmt.Sprint("m", len(c.members))
		c.members = append(c.members, &member{name: name, address: addresses[0], peerURL: "https://" + addresses[1], dir: filepath.Join(c.dir, name)})
	}
}

// Starts a further member, and waits until it has caught up.
func (c *cluster) join() error {
	c.addMembers(1)
	last := c.members[len(c.members)-1]
	add := &pb.MemberAddRequest{PeerURLs: []string{last.peerURL}}
	must("add a member", errorOf(pb.NewClusterClient(c.members[0].root).MemberAdd(context.Background(), add)))
	c.start(last, "existing")
	return c.await(workTimeout)
}

// The flags that both serving and restoring take.
func (c *cluster) flags(m *member) []string {
	var all []string
	for _, other := range c.members {
		all = append(all, other.name+"="+other.peerURL)
	}
	return []string{"--name", m.name, "--data-dir", m.dir, "--initial-advertise-peer-urls", m.peerURL, "--initial-cluster", strings.Join(all, ",")}
}

func (c *cluster) start(m *member, state string) {
	arguments := slices.Concat(c.serve[1:], c.flags(m), []string{
		"--listen-client-urls", "https://" + m.address, "--advertise-client-urls", "https://" + m.address,
		"--listen-peer-urls", m.peerURL, "--initial-cluster-state", state, "--log-level", "warn",
		"--quota-backend-bytes", fmt.Sprint(max(8<<30, 3**storeMB<<20)),
	})
	for _, prefix := range []string{"--", "--peer-"} {
		arguments = append(arguments, prefix+"cert-file", c.dir+"/member.crt", prefix+"key-file", c.dir+"/member.key",
			prefix+"trusted-ca-file", c.dir+"/ca.crt", prefix+"client-cert-auth=true")
	}
	m.process = exec.Command(c.serve[0], arguments...)
	m.root, m.user = m.connect(c.root), m.connect(c.user)
	if *verbose {
		m.process.Stderr = os.Stderr
	}
	must("run "+c.name, m.process.Start())
	if *verbose {
		fmt.Fprintf(os.Stderr, "%s: %s is process %d\n", c.name, m.name, m.process.Process.Pid)
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	c.started = append(c.started, m)
}

func (m *member) connect(identity *tls.Config, options ...grpc.DialOption) *grpc.ClientConn {
	fastBackoff := backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}
	connection, err := grpc.NewClient(m.address, append(options, grpc.WithTransportCredentials(credentials.NewTLS(identity)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: fastBackoff, MinConnectTimeout: time.Minute}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))...)
	must("connect", err)
	return connection
}

func (c *cluster) running() []*member {
	c.lock.Lock()
	defer c.lock.Unlock()
	return c.started
}

func (c *cluster) kill() {
	c.lock.Lock()
	defer c.lock.Unlock()
	for _, m := range c.started {
		_, _, _ = m.root.Close(), m.user.Close(), m.process.Process.Kill()
		_ = m.process.Wait()
	}
	c.started = nil
}

func (c *cluster) stop() {
	c.kill()
	_ = os.RemoveAll(c.dir)
}

// Repeats an attempt until it succeeds or times out.
func retry(limit time.Duration, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for {
		err := attempt(ctx)
		if err == nil {
			return nil
		}
		if time.Sleep(100 * time.Millisecond); ctx.Err() != nil {
			return err
		}
	}
}

// Waits until each member answers a linearizable read.
func (c *cluster) await(limit time.Duration) error {
	return retry(limit, func(ctx context.Context) (err error) {
		for _, m := range c.members {
			err = errors.Join(err, errorOf(pb.NewKVClient(m.user).Range(ctx, &pb.RangeRequest{Key: []byte("/registry/health")})))
		}
		return err
	})
}

func errorOf[T any](_ T, err error) error { return err }

func (c *cluster) enableAuthentication() {
	ctx, auth := context.Background(), pb.NewAuthClient(c.members[0].root)
	for _, name := range []string{"root", "apiserver"} {
		must("add a user", errorOf(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}})))
		must("add a role", errorOf(auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name})))
		must("grant a role", errorOf(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name})))
	}
	permission := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte("/registry/"), RangeEnd: prefixEnd("/registry/")}
	must("grant a permission", errorOf(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "apiserver", Perm: permission})))
	must("enable authentication", errorOf(auth.AuthEnable(ctx, &pb.AuthEnableRequest{})))
}

// The leader, and the highest term of any member.
func (c *cluster) leader() (leader *member, term uint64) {
	must("find the leader", retry(time.Minute, func(ctx context.Context) error {
		for _, m := range c.members {
			status, err := pb.NewMaintenanceClient(m.root).Status(ctx, &pb.StatusRequest{})
			if err != nil {
				return err
			}
			if term = max(term, status.RaftTerm); status.Leader == status.Header.MemberId {
				leader = m
			}
		}
		if leader == nil {
			return errors.New("no member leads")
		}
		return nil
	}))
	return leader, term
}
