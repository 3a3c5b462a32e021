//! Gives a test the `classname` and the `name` that it has in the JUnit files of its own framework,
//! by which dashboards know it.

use crate::findings::TestFindings;

/// What separates the titles of a test in Node.
const SEPARATOR: &str = " > ";

/// `None` if the name has no known form. `findings` are those of the test's program.
#[must_use]
pub fn junit_name(test: &str, findings: &TestFindings) -> Option<(String, String)> {
    let (class, name) = match (&findings.package, findings.framework.as_deref()) {
        (Some(package), _) => (package.clone(), test),
        // jest-junit joins the blocks and the title with a space, even if there is no block.
        (_, Some("Jest")) => {
            let (blocks, title) = test.rsplit_once(SEPARATOR).unwrap_or(("", test));
            let name = format!("{} {title}", blocks.replace(SEPARATOR, " "));
            return Some((name.clone(), name));
        }
        (_, Some("Mocha")) => {
            let (blocks, title) = test.rsplit_once(SEPARATOR).unwrap_or(("", test));
            (blocks.replace(SEPARATOR, " "), title)
        }
        (_, Some("Vitest")) => {
            let (file, titles) = test.split_once(SEPARATOR).unwrap_or((test, test));
            (file.rsplit("| ").next()?.to_owned(), titles)
        }
        _ => return of_pytest(test).or_else(|| of_class(test)),
    };
    Some((class, name.to_owned()))
}

/// As in `tests/test_a.py::TestB::test_c[parameters]`.
fn of_pytest(test: &str) -> Option<(String, String)> {
    let (path, parameters) = test.split_at(test.find('[').unwrap_or(test.len()));
    let (class, name) = path.rsplit_once("::").filter(|(class, _)| class.contains('.'))?;
    let class = format!("{class}::").replacen(".py::", "::", 1).replace("::", "/");
    Some((class.trim_end_matches('/').replace('/', "."), format!("{name}{parameters}")))
}

/// As in `shop.CartTest.adds(int)[2]`.
fn of_class(test: &str) -> Option<(String, String)> {
    let (path, parameters) = test.split_at(test.find(['(', '[']).unwrap_or(test.len()));
    let (class, name) = path.rsplit_once('.').filter(|_| !path.contains([' ', '/']))?;
    Some((class.to_owned(), format!("{name}{parameters}")))
}
