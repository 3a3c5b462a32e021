package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	password = "secret"
	// Long enough for a case to open its streams on a busy machine.
	shortTokenTTL = 6 * time.Second
)

// A change of users, roles or passwords, as the calls of the Auth service that make it.
type authChange struct {
	name string
	// Each call is a method and its request in protobuf's text format. USER and ROLE stand for those of the case, and
	// OWN_KEYS for the range that the role may read and write.
	calls []string
	// Whether the streams are opened while authentication is off.
	beginsDisabled bool
	// Whether the user also has the role root.
	isRoot bool
	// Whether the change is that the token's time runs out.
	expires bool
}

var authChanges = []authChange{
	{name: "nothing"},
	{name: "enable", beginsDisabled: true, calls: []string{`AuthEnable`}},
	{name: "enable again", calls: []string{`AuthEnable`}},
	{name: "disable", calls: []string{`AuthDisable`}},
	{name: "disable and enable", calls: []string{`AuthDisable`, `AuthEnable`}},
	{name: "add another user", calls: []string{`UserAdd name: "USER-2" password: "p"`}},
	{name: "change another password", calls: []string{`UserChangePassword name: "other" password: "p"`}},
	{name: "change the password", calls: []string{`UserChangePassword name: "USER" password: "p"`}},
	{name: "delete the user", calls: []string{`UserDelete name: "USER"`}},
	{name: "delete the user and add a namesake", calls: []string{`UserDelete name: "USER"`,
		`UserAdd name: "USER" password: "p"`, `UserGrantRole user: "USER" role: "ROLE"`}},
	{name: "grant a role", calls: []string{`UserGrantRole user: "USER" role: "spare"`}},
	{name: "grant and revoke a role", calls: []string{`UserGrantRole user: "USER" role: "spare"`,
		`UserRevokeRole name: "USER" role: "spare"`}},
	{name: "revoke the role", calls: []string{`UserRevokeRole name: "USER" role: "ROLE"`}},
	{name: "revoke the role and grant it again", calls: []string{`UserRevokeRole name: "USER" role: "ROLE"`,
		`UserGrantRole user: "USER" role: "ROLE"`}},
	{name: "delete the role", calls: []string{`RoleDelete role: "ROLE"`}},
	{name: "grant a permission", calls: []string{`RoleGrantPermission name: "ROLE" perm {key: "more"}`}},
	{name: "narrow the permission to reading", calls: []string{`RoleGrantPermission name: "ROLE" perm {permType: READ OWN_KEYS}`}},
	{name: "narrow the permission to writing", calls: []string{`RoleGrantPermission name: "ROLE" perm {permType: WRITE OWN_KEYS}`}},
	{name: "narrow the permission to one key", calls: []string{
		`RoleGrantPermission name: "ROLE" perm {permType: READWRITE key: "USER/watched/1"}`, `RoleRevokePermission role: "ROLE" OWN_KEYS`}},
	{name: "revoke the permission", calls: []string{`RoleRevokePermission role: "ROLE" OWN_KEYS`}},
	{name: "root: add another user", isRoot: true, calls: []string{`UserAdd name: "USER-2" password: "p"`}},
	{name: "root: disable and enable", isRoot: true, calls: []string{`AuthDisable`, `AuthEnable`}},
	{name: "root: change the password", isRoot: true, calls: []string{`UserChangePassword name: "USER" password: "p"`}},
	{name: "root: delete the user", isRoot: true, calls: []string{`UserDelete name: "USER"`}},
	{name: "root: revoke the role root", isRoot: true, calls: []string{`UserRevokeRole name: "USER" role: "root"`}},
	{name: "root: the token expires", isRoot: true, expires: true},
}

// Makes each change under each kind of login, and records what it does to the user's open streams and next calls.
func authSuite(t *transcript) {
	for _, login := range []string{"simple token", "JWT", "certificate"} {
		lasting := startAuthServer(t, login, time.Hour)
		for number, change := range authChanges {
			switch {
			case !change.expires:
				lasting.try(change, fmt.Sprint("user", number))
			case login != "certificate":
				expiring := startAuthServer(t, login, shortTokenTTL)
				expiring.try(change, "user")
				expiring.stop()
			}
		}
		lasting.stop()
	}
}

// A member with authentication, whose users all log in in the same way.
type authServer struct {
	*transcript
	login   string
	address string
	// Nil unless users log in by certificates.
	authority *authority
	root      *grpc.ClientConn
	stop      func()
}

func startAuthServer(t *transcript, login string, ttl time.Duration) *authServer {
	dir, err := os.MkdirTemp(t.dir, "keys")
	must("create a directory", err)
	s := &authServer{transcript: t, login: login}
	switch login {
	case "simple token":
		s.address, s.stop = t.start("http", "--auth-token-ttl", fmt.Sprint(ttl.Seconds()))
	case "JWT":
		secret := filepath.Join(dir, "secret")
		must("write a key", os.WriteFile(secret, []byte(strings.Repeat("secret", 8)), 0o600))
		s.address, s.stop = t.start("http", "--auth-token", fmt.Sprintf("jwt,sign-method=HS256,priv-key=%s,ttl=%v", secret, ttl))
	default:
		s.authority = newAuthority()
		s.address, s.stop = t.start("https", s.authority.serverFlags(dir)...)
	}
	s.root = s.connect("root")
	for i := range largeKeys {
		s.must("KV.Put", fmt.Sprintf(`key: "large/%03d" value: "%s"`, i, strings.Repeat("v", largeValueBytes)))
	}
	s.must("Auth.RoleAdd", `name: "spare"`)
	s.must("Auth.UserAdd", `name: "other" password: "p"`)
	s.must("Auth.UserAdd", `name: "root" password: "`+password+`"`)
	s.must("Auth.UserGrantRole", `user: "root" role: "root"`)
	return s
}

func (s *authServer) connect(user string) *grpc.ClientConn {
	transport := insecure.NewCredentials()
	if s.authority != nil {
		transport = credentials.NewTLS(&tls.Config{RootCAs: s.authority.pool(), Certificates: s.authority.issue(user)})
	}
	// A window that does not grow holds a large stream up while the client does not read.
	connection, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(transport), grpc.WithStaticStreamWindowSize(64<<10))
	must("connect", err)
	return connection
}

// Adds a new token of the user, unless authentication is off or a certificate is the login.
func (s *authServer) logIn(ctx context.Context, user string) context.Context {
	if s.authority != nil {
		return ctx
	}
	response, err := pb.NewAuthClient(s.root).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	if err != nil && strings.Contains(err.Error(), "authentication is not enabled") {
		return ctx
	}
	must("log in as "+user, err)
	return withToken(ctx, response.Token)
}

// Calls a method as root, with a token that no change has touched.
func (s *authServer) must(method, request string) string {
	response, err := invoke(s.logIn(withTimeout(time.Minute), "root"), s.root, method, request)
	must(fmt.Sprintf("call %s of %s", method, s.command[0]), err)
	return response
}

func (s *authServer) try(change authChange, user string) {
	names := strings.NewReplacer("OWN_KEYS", fmt.Sprintf(`key: "%s/" range_end: "%s0"`, user, user), "USER", user, "ROLE", "of-"+user)
	administrate := func(calls ...string) {
		for _, call := range calls {
			method, request, _ := strings.Cut(names.Replace(call), " ")
			s.must("Auth."+method, request)
		}
	}
	administrate(`UserAdd name: "USER" password: "`+password+`"`, `RoleAdd name: "ROLE"`, `UserGrantRole user: "USER" role: "ROLE"`,
		`RoleGrantPermission name: "ROLE" perm {permType: READWRITE OWN_KEYS}`,
		`RoleGrantPermission name: "ROLE" perm {permType: READ key: "large/" range_end: "large0"}`, `AuthEnable`)
	if change.isRoot {
		administrate(`UserGrantRole user: "USER" role: "root"`)
	}
	if change.beginsDisabled {
		administrate(`AuthDisable`)
	}

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	client := &userClient{server: s, user: user, connection: s.connect(user), ctx: s.logIn(ctx, user)}
	defer client.connection.Close()
	probes := client.openProbes(change.isRoot)
	// No response tells when a server has begun the watch of a waiter or an observer.
	time.Sleep(300 * time.Millisecond)
	administrate(change.calls...)
	if change.expires {
		// etcd looks for expired tokens once a second.
		time.Sleep(shortTokenTTL + 2*time.Second)
	}
	for _, probe := range probes {
		s.record(fmt.Sprintf("%s / %s / %s", s.login, change.name, probe.name), probe.outcome())
	}
}

const (
	losesReading = `(revoke the role|revoke the role and grant it again|delete the role|narrow the permission to (writing|one key)|revoke the permission)`
	losesLogin   = `(root: )?(change the password|delete the user|delete the user and add a namesake)`
	// The probes that rest on a watch from before the change.
	watching = `(existing watch|new watch beside another|progress request|cancel request|observed (value|leader)|waiting .*)$`
)

var acceptedOfAuth = []acceptedDifference{
	{name: `/ ` + losesReading + ` / ` + watching, quorate: `permission denied$`,
		reason: "a watch, an observer or a waiter ends when its user may no longer read the keys; etcd goes on sending"},
	{name: `^certificate / (root: )?delete the user.* / ` + watching, quorate: `permission denied$`,
		reason: "the same when the user of a certificate is deleted"},
	{name: `^(simple token|JWT) / ` + losesLogin + ` / ` + watching, quorate: `^Un.*invalid auth token$`,
		reason: "the streams of a token end when its user is deleted or gets a new password; etcd goes on sending"},
	{name: `^(simple token|JWT) / enable / ` + watching, quorate: `^InvalidArgument: .*user name is empty$`,
		reason: "the streams of a client without a login end when authentication is enabled; etcd goes on sending"},
	{name: `/ observed leader$`, etcd: `^OK$`, quorate: `invalid auth token$`,
		reason: "a refused Observe ends with the reason; etcd's ends as if nothing were wrong"},
	{name: `^certificate / (root: )?delete the user / (keep-alive without keys|next )`, etcd: `^(OK|TTL)`, quorate: `permission denied$`,
		reason: "the certificate of a deleted user is no login; etcd still lets it use leases, and ask for members and status"},
	{name: `^JWT / (` + losesLogin + `|(root: )?disable and enable) /`, quorate: `invalid auth token$`,
		reason: "a signed token is void for all calls after these changes; etcd refuses it only for keys, and lets it administrate"},
	{name: `^JWT /`, etcd: `revision of auth store is old$`, quorate: `^(OK|created|acquired|TTL 3600|.*permission denied)$`,
		reason: "a signed token outlasts other changes, and the present permissions count; etcd refuses it for keys after any change"},
	{name: `^JWT / .* / observed leader$`, etcd: `^OK$`, quorate: `^second leader$`,
		reason: "the same for an observer, whose stream etcd ends without a reason"},
}
