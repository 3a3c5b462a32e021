// What people do with Kubernetes, against an API server whose store is under test: namespaces, a resource of
// one's own, thousands of objects, lists in pages, updates that conflict, and collections that are deleted,
// while a watcher writes down what it is told. In the end that has to be what is there.
//
//	workload https://127.0.0.1:6443 TOKEN
//
// It also fills a store that is then moved to other servers, and looks whether they have all of it:
//
//	workload https://127.0.0.1:6443 TOKEN keep FILE
//	workload https://127.0.0.1:6443 TOKEN find FILE
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	extensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	extensionsclient "k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	failures "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

const (
	objects   = 2_000
	writers   = 16
	namespace = "under-test"
	maxWait   = 2 * time.Minute
)

func main() {
	if len(os.Args) != 3 && len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: workload URL TOKEN [keep FILE | find FILE]")
		os.Exit(2)
	}
	config := &rest.Config{Host: os.Args[1], BearerToken: os.Args[2], QPS: -1}
	config.Insecure = true
	client := must(kubernetes.NewForConfig(config))
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	begun := time.Now()

	eventually("is ready", func() error {
		return client.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error()
	})
	if len(os.Args) == 5 {
		if os.Args[3] == "keep" {
			keep(ctx, config, client, os.Args[4])
		} else {
			find(ctx, client, os.Args[4])
		}
		return
	}
	createNamespace(ctx, client, namespace)
	step("namespaces", begun)

	resourceOfOnesOwn(ctx, config, "one")
	step("a resource of one's own", begun)

	maps := client.CoreV1().ConfigMaps(namespace)
	seen := watchAll(ctx, client)
	createObjects(ctx, client, namespace)
	step(fmt.Sprintf("%d objects", objects), begun)

	paged := map[string]bool{}
	pages := 0
	for next := ""; pages == 0 || next != ""; pages++ {
		var page *core.ConfigMapList
		eventually("lists a page", func() (err error) {
			page, err = maps.List(ctx, meta.ListOptions{Limit: 150, Continue: next})
			return err
		})
		for _, object := range page.Items {
			same("an object comes once", paged[object.Name], false)
			paged[object.Name] = true
		}
		next = page.Continue
	}
	// There is one that Kubernetes makes by itself where its controllers run.
	same("all are listed", len(paged) >= objects, true)
	step(fmt.Sprintf("%d pages", pages), begun)

	conflicts := 0
	for number := range 100 {
		name := fmt.Sprintf("object-%04d", number)
		var one, other *core.ConfigMap
		eventually("gets an object", func() (err error) {
			one, err = maps.Get(ctx, name, meta.GetOptions{})
			return err
		})
		other = one.DeepCopy()
		one.Data["by"], other.Data["by"] = "one", "the other"
		eventually("updates it", func() error {
			_, err := maps.Update(ctx, one, meta.UpdateOptions{})
			return unless(failures.IsConflict, err)
		})
		_, err := maps.Update(ctx, other, meta.UpdateOptions{})
		if failures.IsConflict(err) {
			conflicts++
		}
	}
	same("whoever comes second is told", conflicts, 100)
	step("conflicts", begun)

	for number := 0; number < objects; number += 2 {
		eventually("deletes an object", func() error {
			err := maps.Delete(ctx, fmt.Sprintf("object-%04d", number), meta.DeleteOptions{})
			return unless(failures.IsNotFound, err)
		})
	}
	step("deletions", begun)
	eventually("the watcher knows what is there", func() error {
		left, err := maps.List(ctx, meta.ListOptions{})
		if err != nil {
			return err
		}
		return seen.differsFrom(left.Items)
	})
	eventually("deletes the rest at once", func() error {
		return maps.DeleteCollection(ctx, meta.DeleteOptions{}, meta.ListOptions{})
	})
	eventually("the watcher knows that nothing is left", func() error { return seen.differsFrom(nil) })
	fmt.Printf("all is well: %d events, the watch was opened %d times, %.0f s\n", seen.events, seen.opened, time.Since(begun).Seconds())
}

func createNamespace(ctx context.Context, client *kubernetes.Clientset, name string) {
	eventually("creates a namespace", func() error {
		_, err := client.CoreV1().Namespaces().Create(ctx, &core.Namespace{ObjectMeta: meta.ObjectMeta{Name: name}}, meta.CreateOptions{})
		return unless(failures.IsAlreadyExists, err)
	})
}

func createObjects(ctx context.Context, client *kubernetes.Clientset, namespace string) {
	maps := client.CoreV1().ConfigMaps(namespace)
	var wait sync.WaitGroup
	for writer := range writers {
		wait.Go(func() {
			for number := writer; number < objects; number += writers {
				object := &core.ConfigMap{ObjectMeta: meta.ObjectMeta{Name: fmt.Sprintf("object-%04d", number)}, Data: map[string]string{"number": fmt.Sprint(number)}}
				eventually("creates an object", func() error {
					_, err := maps.Create(ctx, object, meta.CreateOptions{})
					return unless(failures.IsAlreadyExists, err)
				})
			}
		})
	}
	wait.Wait()
}

// A kind of objects that Kubernetes does not know, and one of them.
func resourceOfOnesOwn(ctx context.Context, config *rest.Config, name string) {
	open := true
	definition := &extensions.CustomResourceDefinition{
		ObjectMeta: meta.ObjectMeta{Name: "tests.example.com"},
		Spec: extensions.CustomResourceDefinitionSpec{
			Group: "example.com",
			Names: extensions.CustomResourceDefinitionNames{Plural: "tests", Kind: "Test"},
			Scope: extensions.ClusterScoped,
			Versions: []extensions.CustomResourceDefinitionVersion{{
				Name: "v1", Served: true, Storage: true,
				Schema: &extensions.CustomResourceValidation{OpenAPIV3Schema: &extensions.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &open}},
			}},
		},
	}
	definitions := must(extensionsclient.NewForConfig(config)).ApiextensionsV1().CustomResourceDefinitions()
	eventually("defines a resource", func() error {
		_, err := definitions.Create(ctx, definition, meta.CreateOptions{})
		return unless(failures.IsAlreadyExists, err)
	})
	kind := schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "tests"}
	tests := must(dynamic.NewForConfig(config)).Resource(kind)
	eventually("creates one", func() error {
		object := &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "example.com/v1", "kind": "Test", "metadata": map[string]any{"name": name},
		}}
		_, err := tests.Create(ctx, object, meta.CreateOptions{})
		return unless(failures.IsAlreadyExists, err)
	})
}

// What a watcher was told, by name: the version of each object that is there.
type watched struct {
	lock           sync.Mutex
	versions       map[string]string
	events, opened int
}

// Watches until the program ends, from where it was each time that the watch ends.
func watchAll(ctx context.Context, client *kubernetes.Clientset) *watched {
	seen := &watched{versions: map[string]string{}}
	maps := client.CoreV1().ConfigMaps(namespace)
	version := ""
	relist := func() {
		eventually("lists before it watches", func() error {
			list, err := maps.List(ctx, meta.ListOptions{})
			if err != nil {
				return err
			}
			seen.lock.Lock()
			defer seen.lock.Unlock()
			clear(seen.versions)
			for _, object := range list.Items {
				seen.versions[object.Name] = object.ResourceVersion
			}
			version = list.ResourceVersion
			return nil
		})
	}
	relist()
	go func() {
		for ctx.Err() == nil {
			watching, err := maps.Watch(ctx, meta.ListOptions{ResourceVersion: version, AllowWatchBookmarks: true})
			if err != nil {
				if failures.IsResourceExpired(err) || failures.IsGone(err) {
					relist()
				}
				time.Sleep(100 * time.Millisecond)
				continue
			}
			seen.lock.Lock()
			seen.opened++
			seen.lock.Unlock()
			for event := range watching.ResultChan() {
				object, is := event.Object.(*core.ConfigMap)
				if !is {
					// It ends with an error: most often its revision is compacted.
					relist()
					break
				}
				seen.lock.Lock()
				version = object.ResourceVersion
				switch event.Type {
				case watch.Added, watch.Modified:
					seen.versions[object.Name] = object.ResourceVersion
				case watch.Deleted:
					delete(seen.versions, object.Name)
				}
				seen.events++
				seen.lock.Unlock()
			}
			watching.Stop()
		}
	}()
	return seen
}

func (seen *watched) differsFrom(there []core.ConfigMap) error {
	seen.lock.Lock()
	defer seen.lock.Unlock()
	if len(there) != len(seen.versions) {
		return fmt.Errorf("%d objects are there, and the watcher knows of %d", len(there), len(seen.versions))
	}
	for _, object := range there {
		if known := seen.versions[object.Name]; known != object.ResourceVersion {
			return fmt.Errorf("%s has version %s, and the watcher knows of %q", object.Name, object.ResourceVersion, known)
		}
	}
	return nil
}

// Tries again, since members of the store may die meanwhile.
func eventually(what string, try func() error) {
	until := time.Now().Add(maxWait)
	for {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(until) {
			fail(what, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// The error, unless it only says that an earlier try has succeeded after all.
func unless(isDone func(error) bool, err error) error {
	if err != nil && isDone(err) {
		return nil
	}
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		fail("makes a client", err)
	}
	return value
}

func same[T comparable](what string, found, expected T) {
	if found != expected {
		fail(what, errors.New(fmt.Sprint(found)+", and not "+fmt.Sprint(expected)))
	}
}

func fail(what string, err error) {
	fmt.Fprintf(os.Stderr, "%s: %v\n", what, err)
	os.Exit(1)
}

func step(what string, begun time.Time) {
	fmt.Printf("%5.1f s  %s\n", time.Since(begun).Seconds(), what)
}
