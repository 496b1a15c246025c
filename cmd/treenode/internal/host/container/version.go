package container

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// This file compares the images that two machines have under one name.

// Version identifies the content of an image. The zero value means that it is unknown.
type Version struct {
	// ID is only for messages, because Docker's image stores give the same image different IDs.
	ID      string    `json:"ID"`
	Created time.Time `json:"Created"`
	// Layers is a digest of the image's layers.
	Layers string `json:"Layers"`
}

// String returns the short ID and the time of the build.
func (v Version) String() string {
	return fmt.Sprintf("%.12s of %s", strings.TrimPrefix(v.ID, "sha256:"), v.Created.Local().Format(time.DateTime))
}

// inspect returns the version of an image, or an error if the daemon lacks the image.
func (d docker) inspect(ctx context.Context, name string) (v Version, _ error) {
	var out output
	if err := d.call(ctx, &out, "image", "inspect", name); err != nil {
		return v, err
	}
	var images []struct {
		ID      string
		Created time.Time
		RootFS  struct{ Layers []string }
	}
	if json.Unmarshal(out.text, &images) == nil && len(images) > 0 { // an image need not have a date
		layers := sha256.Sum256([]byte(strings.Join(images[0].RootFS.Layers, " ")))
		v = Version{ID: images[0].ID, Created: images[0].Created.UTC(), Layers: fmt.Sprintf("%.12x", layers)}
	}
	return v, nil
}

// Versions has the versions of the submitting machine's images, so that a sweep asks for each only once.
type Versions map[string]Version

// Image returns the image of a command that is submitted on this machine, with the given environment.
func (known Versions) Image(ctx context.Context, c *Command, env []string) *Image {
	image := c.image(env)
	if c.options.Last("--pull").Value == "always" { // every machine gets the registry's version
		return image
	}
	key := image.Key()
	if _, ok := known[key]; !ok {
		ctx, cancel := context.WithTimeout(ctx, imageTimeout)
		defer cancel()
		known[key], _ = image.daemon(c.docker[0]).inspect(ctx, image.Name) // without the image here, any version will do
	}
	image.Submitted = known[key]
	return image
}

// compare returns what follows from a machine's version of the image.
func (i *Image) compare(own Version) Findings {
	age := own.Created.Compare(i.Submitted.Created)
	if own.ID == "" || i.Submitted.ID == "" || (age == 0 && own.Layers == i.Submitted.Layers) {
		return Findings{}
	}
	relation := map[int]string{-1: "is older than", 0: "differs from", 1: "is newer than"}[age]
	text := fmt.Sprintf("its image %s (%s) %s yours (%s)", i.Name, own, relation, i.Submitted)
	if age < 0 && !i.AllowsOlder {
		return Findings{Older: fmt.Sprintf("%s. Pull it there, or run: docker save %s | ssh MACHINE docker load", text, i.Name)}
	}
	return Findings{Warning: text}
}
