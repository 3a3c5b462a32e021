//! Makes one tree of several documents, and of all that they include and extend.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::files::{Context, absolute, clean, folder_of, is_remote};
use crate::limits::check_depth;
use crate::long_forms::{self, Scope, path_value};
use crate::merge::{finish, merge};
use crate::problem::{Place, Result};
use crate::tree::Node;
use crate::{env_file, interpolate, keys, yaml};

/// The documents of files, each of which comes with the place that names it.
pub(crate) fn documents(files: &[(PathBuf, Place)], context: &mut Context) -> Result<Vec<Node>> {
    let mut documents = Vec::new();
    for (path, place) in files {
        let text = context.read(path, place)?;
        documents.extend(yaml::parse(&text, &Place::whole(path), &mut context.budget)?);
    }
    match documents.iter().find(|document| document.entries().is_err()) {
        Some(other) => {
            Err(other.place.problem("this is not a Compose file", "begin it with `services:`"))
        }
        None => Ok(documents),
    }
}

/// `including` has the files through which these documents are included.
pub(crate) fn combine(
    documents: Vec<Node>,
    scope: Scope<'_>,
    including: &[PathBuf],
    context: &mut Context,
) -> Result<Node> {
    let mut project = Node::default();
    for mut document in documents {
        prepare(&mut document, scope, context)?;
        let including = [including, &[absolute(&document.place.file)]].concat();
        let mut whole = Node::default();
        for item in document.remove("include").unwrap_or_default().items()? {
            // Of two included files that define the same, the first has its way.
            let mut included = include(item, scope, &including, context)?;
            merge(&mut included, whole, &[]);
            whole = included;
        }
        merge(&mut whole, document, &[]);
        extend_services(&mut whole, scope, context)?;
        merge(&mut project, whole, &[]);
        finish(&mut project, &[]);
    }
    let services = project.get_mut("services").map(Node::children_mut).unwrap_or_default();
    for build in services.into_iter().filter_map(|service| service.get_mut("build")) {
        if build.get("context").is_none() {
            build.set("context", path_value(&absolute(scope.folder)));
        }
    }
    Ok(project)
}

fn prepare(document: &mut Node, scope: Scope<'_>, context: &mut Context) -> Result<()> {
    interpolate::document(document, scope.variables, context)?;
    keys::check_known(document, "")?;
    long_forms::expand(document, scope)
}

fn include(
    item: &Node,
    scope: Scope<'_>,
    including: &[PathBuf],
    context: &mut Context,
) -> Result<Node> {
    check_depth(including.len(), "`include`", &item.place)?;
    let files_at = |key| -> Result<Vec<_>> {
        item.items_at(key)?.iter().map(|node| local_file(node, scope.folder)).collect()
    };
    let files = files_at("path")?;
    if let Some((path, place)) = files.iter().find(|(path, _)| including.contains(&absolute(path)))
    {
        let what = format!("{} includes itself by way of this line", path.display());
        return Err(place.problem(what, "remove one `include` of the cycle"));
    }
    let folder = match (files.first(), item.text_at("project_directory")?) {
        (None, _) => return Err(item.place.problem("`path` is missing", "add it")),
        (_, Some(folder)) => scope.folder.join(folder),
        (Some((first, _)), None) => folder_of(first).to_owned(),
    };
    let variables =
        env_file::project_variables(scope.variables, &files_at("env_file")?, &folder, context)?;
    let scope = Scope { folder: &folder, variables: &variables };
    combine(documents(&files, context)?, scope, including, context)
}

fn local_file(node: &Node, folder: &Path) -> Result<(PathBuf, Place)> {
    let text = node.text()?;
    if is_remote(&text) {
        let what = format!("`include` and `extends` do not fetch {text}");
        return Err(node.place.problem(what, "download the file, and name its path"));
    }
    Ok((clean(&folder.join(text)), node.place.clone()))
}

fn extend_services(document: &mut Node, scope: Scope<'_>, context: &mut Context) -> Result<()> {
    let original = document.clone();
    let mut extender = Extender { files: BTreeMap::new(), chain: Vec::new(), context };
    for service in document.get_mut("services").map(Node::children_mut).unwrap_or_default() {
        extender.extend(service, &original, scope)?;
    }
    Ok(())
}

struct Extender<'a> {
    /// Many services extend those of the same file, which is read once.
    files: BTreeMap<PathBuf, Rc<Node>>,
    /// Where the services are that the present one extends, directly or not.
    chain: Vec<Place>,
    context: &'a mut Context,
}

impl Extender<'_> {
    fn extend(&mut self, service: &mut Node, document: &Node, scope: Scope<'_>) -> Result<()> {
        let Some(extends) = service.remove("extends").filter(|node| !node.is_null()) else {
            return Ok(());
        };
        let name = extends.required("service")?;
        let mut base = match extends.optional("file", |node| local_file(node, scope.folder))? {
            None => self.base(name, document, scope)?,
            Some(file) => {
                let scope = Scope { folder: folder_of(&file.0), ..scope };
                let document = self.document(&file, scope)?;
                self.base(name, &document, scope)?
            }
        };
        // On a whole service, the tag concerns only earlier files.
        let tag = service.tag.take();
        merge(&mut base, std::mem::take(service), &["services", "*"]);
        *service = Node { tag, ..base };
        Ok(())
    }

    fn base(&mut self, name: &Node, document: &Node, scope: Scope<'_>) -> Result<Node> {
        let definition = document.definition("services", &name.text()?, &name.place)?;
        if self.chain.contains(&definition.place) {
            let what =
                format!("the service `{}` extends itself by way of this line", definition.key);
            return Err(name.place.problem(what, "remove one `extends` of the cycle"));
        }
        self.chain.push(definition.place.clone());
        check_depth(self.chain.len(), "`extends`", &name.place)?;
        self.context.budget.spend_on_copy(&definition.node, 0, &name.place)?;
        let mut base = definition.node.clone();
        self.extend(&mut base, document, scope)?;
        self.chain.pop();
        finish(&mut base, &["services", "*"]);
        Ok(base)
    }

    fn document(&mut self, file: &(PathBuf, Place), scope: Scope<'_>) -> Result<Rc<Node>> {
        if let Some(known) = self.files.get(&file.0) {
            return Ok(known.clone());
        }
        let mut whole = Node::default();
        for mut document in documents(std::slice::from_ref(file), self.context)? {
            prepare(&mut document, scope, self.context)?;
            merge(&mut whole, document, &[]);
        }
        Ok(self.files.entry(file.0.clone()).or_insert(Rc::new(whole)).clone())
    }
}
