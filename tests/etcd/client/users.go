package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Users log in, and may do what their roles allow.
func users(ctx context.Context, client *clientv3.Client) {
	members, err := client.MemberList(ctx)
	must("lists members", err)
	same("members", fmt.Sprint(len(members.Members), " ", members.Members[0].Name), "1 default")

	for _, name := range []string{"root", "ann"} {
		_, err = client.UserAdd(ctx, name, "secret of "+name)
		must("adds "+name, err)
	}
	_, err = client.UserGrantRole(ctx, "root", "root")
	must("makes root an administrator", err)
	_, err = client.RoleAdd(ctx, "clerk")
	must("adds a role", err)
	_, err = client.RoleGrantPermission(ctx, "clerk", "a/", clientv3.GetPrefixRangeEnd("a/"), clientv3.PermissionType(clientv3.PermReadWrite))
	must("lets it do something", err)
	_, err = client.UserGrantRole(ctx, "ann", "clerk")
	must("gives it to ann", err)
	_, err = client.AuthEnable(ctx)
	must("turns authentication on", err)

	_, err = client.Put(ctx, "a/1", "")
	same("nobody in particular is refused", errors.Is(err, rpctypes.ErrUserEmpty), true)
	_, err = as("ann", "a guess")
	same("a wrong password is refused", errors.Is(err, rpctypes.ErrAuthFailed), true)
	ann, err := as("ann", "secret of ann")
	must("ann logs in", err)
	_, err = ann.Put(ctx, "a/1", "")
	must("ann writes", err)
	_, err = ann.Put(ctx, "b", "")
	same("ann may not write everywhere", errors.Is(err, rpctypes.ErrPermissionDenied), true)
	watched := ann.Watch(ctx, "b", clientv3.WithCreatedNotify())
	response := <-watched
	same("nor watch", response.Canceled, true)
	_, err = ann.UserAdd(ctx, "bob", "x")
	same("nor administrate", errors.Is(err, rpctypes.ErrPermissionDenied), true)
	root, err := as("root", "secret of root")
	must("root logs in", err)
	role, err := root.RoleGet(ctx, "clerk")
	must("root looks at a role", err)
	same("what it allows", string(role.Perm[0].Key), "a/")
	_, err = root.AuthDisable(ctx)
	must("root turns authentication off", err)
	must("ann goes", ann.Close())
	must("root goes", root.Close())
	fmt.Println("users, roles, members: ok")
}

func as(name, password string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{os.Args[1]}, DialTimeout: 10 * time.Second, Logger: zap.NewNop(),
		Username: name, Password: password,
	})
}
