//! In each of these runs, 17 is written to `k3`, and a later read returns the older 13.

use quorate_history::{ClientId, OperationId, RegisterOp, RegisterResult, Time, Value};

use super::*;

/// The three operations and the two leading writes.
const FEWEST_STEPS: usize = 5;

struct Register {
    run: Machines,
    recorder: Recorder,
    operations: Vec<OperationId>,
}

impl Register {
    /// `store` does the server's work for each write.
    fn written(store: impl Fn(&mut Machines, &str, i64)) -> Register {
        let recorder = Recorder::new(Model::Register, serde_json::Map::new());
        let mut register = Register { run: Machines::new(), recorder, operations: Vec::new() };
        for value in [13, 17] {
            let op = RegisterOp::Write { key: "k3".into(), value: Value::from(value) };
            register.operate(op, RegisterResult::Write {}, |run| {
                store(run, "k3", value);
                (10..20).for_each(|other| store(run, "k1", other));
            });
        }
        register
    }

    fn operate(
        &mut self,
        op: RegisterOp,
        result: RegisterResult,
        serve: impl FnOnce(&mut Machines),
    ) {
        let step = self.run.step(CHECK, Kind::Run);
        let id = self.recorder.invoke(Time(step.time), ClientId(0), op);
        step.kind = Kind::Operation { id: id.0 };
        serve(&mut self.run);
        self.run.ask(CHECK, WORKER, "done?", "yes");
        let step = self.run.step(CHECK, Kind::Operation { id: id.0 });
        self.recorder.ok(Time(step.time), id, result);
        self.operations.push(id);
    }

    /// The steps of the shortest report.
    fn read_stale(mut self) -> Vec<crate::ExplainedStep> {
        let result = RegisterResult::Read { value: Some(Value::from(13)) };
        self.operate(RegisterOp::Read { key: "k3".into() }, result, |run| {
            run.ask(WORKER, DB, "get k3", "13");
        });
        let wrong = self.operations.last().copied();
        let finding = Finding { operations: self.operations, wrong, ..Finding::default() };
        let history = self.recorder.into_history();
        let mut steps =
            TracedRun::new("test", &history, &self.run.0, Some(finding)).explain().steps;
        steps.retain(|it| it.rank < FEWEST_STEPS);
        steps
    }
}

fn put(run: &mut Machines, key: &str, value: i64) {
    run.ask(WORKER, DB, &format!("put {key} {value}"), "ok");
}

fn write(run: &mut Machines, text: String, fate: Option<DiskOutcome>) {
    let mut write = DiskOperation::write("log", 0, text.len() as u64);
    write.set_text(text);
    write.fate = fate;
    run.step(DB, Kind::Run).disk.push(write);
}

#[track_caller]
fn assert_quotes(register: Register, text: &str) {
    let steps = register.read_stale();
    assert!(steps.iter().any(|it| it.text.contains(text) && it.text.len() < 150), "{steps:#?}");
}

#[test]
fn the_request_that_arrives_last_with_the_key_and_the_wrong_value_decides() {
    let mut register = Register::written(put);
    let delayed = register.run.0.len();
    put(&mut register.run, "k3", 13);
    put(&mut register.run, "k3", 13);
    register.run.0[delayed].exchanges[0].received_in = register.run.step(DB, Kind::Run).step;
    put(&mut register.run, "k1", 13);
    put(&mut register.run, "k3", 130);
    let steps = register.read_stale();
    assert!(steps.iter().any(|it| it.position == delayed), "{steps:#?}");
}

#[test]
fn of_many_failed_writes_that_of_the_right_value_is_shown() {
    let register = Register::written(|run, key, value| {
        write(run, format!("{key}:{value}"), (value > 13).then_some(DiskOutcome::Failed));
    });
    assert_quotes(register, "db fails in the write of log: “k3:17”");
}

#[test]
fn a_long_write_is_quoted_around_the_value() {
    let others = "é=17 ".repeat(50);
    let register = Register::written(|run, key, value| {
        write(run, format!("{others} and {key}={value} {others}"), None);
    });
    assert_quotes(register, "k3=13");
}

#[test]
fn a_binary_value_is_found_by_its_key_and_its_time() {
    let register = Register::written(|run, key, value| {
        write(run, key.to_owned(), (value > 13).then_some(DiskOutcome::Failed));
    });
    assert_quotes(register, "db fails in the write of log: “k3”");
}

#[test]
fn the_page_has_the_whole_text_of_each_write() {
    let text = "tea,".repeat(100);
    let register = Register::written(|run, key, _| write(run, format!("{text}{key}"), None));
    let history = register.recorder.into_history();
    let mut page = Vec::new();
    TracedRun::new("test", &history, &register.run.0, None).write_page(&mut page).unwrap();
    assert!(crate::tests::data(&page).to_string().contains(&format!("db writes log: “{text}k1”")));
}
