//! What is mounted in a container.
//!
//! A new volume gets the files, the owner and the mode that the image has at its path. If several
//! containers share it, the first image with files there counts. Without an image it is writable
//! for all. A bind mount of a missing path is an empty folder of root.
//!
//! Containers share files if they name one volume, or bind the same or nested paths. A disk error,
//! a full disk or a slow disk still affects the calls of only one of them. A power loss never
//! undoes what a running container may have seen, and a client counts as running between its
//! commands. A container causes no loss on a volume that it mounts read-only.
//!
//! # Limits
//!
//! - Within a bound folder, the host's sockets refuse connections, and its `/proc`, `/sys` and
//!   `/dev` are missing.
//! - Renaming a folder with a mount below it fails with `EBUSY`.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_compose::{Content, Mount, MountSource, MountedFile, Place, Problem};
use quorate_linux::container::{Volume, VolumeSource};

use super::ContainerSpec;
use crate::plan::project_folder::way_between;

/// Like `/tmp`, as in Docker.
const TMPFS_MODE: u32 = 0o1777;
/// Their files are the real kernel's, and would differ from run to run.
const KERNEL_FOLDERS: [&str; 3] = ["/proc", "/sys", "/dev"];
/// People hide a file of an image behind one of these, or replace a device with another.
const SIMULATED_DEVICES: [&str; 4] = ["/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"];

impl ContainerSpec<'_> {
    /// `owner` names the container's anonymous volumes. Of two volumes with one target, the service's
    /// own wins over an `inherited` one, and that over the image's.
    pub(crate) fn volumes(
        &self,
        owner: &str,
        inherited: Vec<Volume>,
    ) -> Result<Vec<Volume>, Problem> {
        let declared = self.config().into_iter().flat_map(|config| &config.volumes);
        let mut all = Vec::from_iter(declared.map(|target| Volume {
            target: Path::new("/").join(target).components().collect(),
            source: anonymous(owner, target, true),
            is_read_only: false,
        }));
        all.extend(inherited);
        for mount in &self.service.volumes {
            all.push(self.volume(owner, mount)?);
        }
        for file in self.service.configs.iter().chain(&self.service.secrets) {
            all.push(self.mounted_file(file)?);
        }
        let by_target = BTreeMap::from_iter(all.into_iter().map(|it| (it.target.clone(), it)));
        Ok(by_target.into_values().collect())
    }

    fn volume(&self, owner: &str, mount: &Mount) -> Result<Volume, Problem> {
        if mount.target.parent().is_none() {
            return Err(mount.place.problem("a volume cannot replace /", "mount it at a folder"));
        }
        let source = match &mount.source {
            MountSource::Named { name, nocopy, .. } => {
                VolumeSource::Disk { name: name.clone(), copies_image: !nocopy }
            }
            MountSource::Anonymous { nocopy } => anonymous(owner, &mount.target, !nocopy),
            MountSource::Bind { path, create_host_path } => {
                self.bind(path, *create_host_path, &mount.place)?
            }
            &MountSource::Tmpfs { bytes, mode, uid, gid } => VolumeSource::Tmpfs {
                bytes,
                mode: mode.unwrap_or(TMPFS_MODE),
                user: uid,
                group: gid,
            },
        };
        Ok(Volume { target: mount.target.clone(), source, is_read_only: mount.read_only })
    }

    fn mounted_file(&self, file: &MountedFile) -> Result<Volume, Problem> {
        let source = match &file.content {
            Content::File(path) => self.bind(path, false, &file.place)?,
            Content::Text(text) => VolumeSource::Text {
                text: text.clone(),
                mode: file.mode,
                user: file.uid,
                group: file.gid,
            },
        };
        let is_read_only = matches!(file.content, Content::File(_));
        Ok(Volume { target: file.target.clone(), source, is_read_only })
    }

    fn bind(
        &self,
        path: &Path,
        may_be_missing: bool,
        place: &Place,
    ) -> Result<VolumeSource, Problem> {
        let shown = path.display();
        let is_of_kernel =
            KERNEL_FOLDERS.iter().any(|it| path.starts_with(it) && !self.directory.starts_with(it));
        let is_special = path.exists() && !path.is_file() && !path.is_dir();
        let leads_out = is_of_kernel || is_special || path.ends_with("docker.sock");
        if leads_out && !SIMULATED_DEVICES.map(Path::new).contains(&path) {
            let what = format!("`volumes` cannot bind {shown}, which leads out of the simulation");
            return Err(place.problem(what, "leave the volume or its service out, as by a profile"));
        }
        if !may_be_missing && !path.exists() {
            return Err(
                place.problem(format!("there is no {shown}"), "make it, or correct the path")
            );
        }
        // What shares no folder with the project does not move with it.
        let is_near = path.iter().nth(1) == self.directory.iter().nth(1);
        let path = if is_near { way_between(self.directory, path) } else { path.to_owned() };
        Ok(VolumeSource::Bind { path })
    }
}

fn anonymous(owner: &str, target: &Path, copies_image: bool) -> VolumeSource {
    VolumeSource::Disk { name: format!("{owner}:{}", target.display()), copies_image }
}
