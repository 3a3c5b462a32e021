//! Surveys damaged files, offers them as a replacement, and starts from them.

use quorate_drill_kit::verdict::{failed, require, require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::inspect::{self, Survey};
use quorate_mvcc::{OpenError, Opened, Store};
use quorate_vfs::ReadDisk;

use super::checks::{check_one_pass, listing, put};
use super::layout::{Checkpointed, Segment, content, set_content};
use super::ledger::{self, Ledger, check_reports};
use super::repair::{leave_unfinished_keys_file, repair_records};
use super::retention::AgedStore;

pub(super) fn start_from_damage(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: a copy starts from damaged files".to_owned());
    let mut copy = Checkpointed::copy_of(&aged.harness)?;
    let disk = &mut copy.harness.disk.inner;
    match drill.any(&copy.segments).filter(|_| drill.one_in(6)) {
        Some(segment) => {
            let file = drill.pick(&[&segment.data_file, &segment.keys_file]);
            ledger::remove(drill, disk, file);
        }
        None => ledger::inject(drill, disk, &mut copy.segments),
    }
    let ledgers = Vec::from_iter(copy.segments.iter().map(|it| Ledger::of(it, disk)));
    let survey = check_survey(&copy, &ledgers)?;
    check_replacement(drill, &copy, &ledgers)?;
    if !start(drill, &mut copy, &ledgers)? {
        drill.mark("files-drill:segment-lost");
        return Ok(());
    }
    let Checkpointed { mut harness, mut segments, .. } = copy;
    if survey.lost.is_empty() {
        let opened = harness.store.segments().into_iter().map(|it| (it.id, it.live_bytes));
        let surveyed = survey.segments.iter().map(|it| (it.id, it.live_bytes));
        same("surveyed-segments", Vec::from_iter(surveyed), Vec::from_iter(opened))?;
    }
    put(drill, &mut harness)?;
    harness.flush();
    segments.iter_mut().for_each(|segment| segment.blocks.clear());
    repair_records(drill, aged, harness, &segments)
}

fn check_survey(copy: &Checkpointed, ledgers: &[Ledger]) -> Result<Survey, Breach> {
    let harness = &copy.harness;
    let mut others = listing(harness);
    let mut causes = Vec::new();
    let mut lost = Vec::new();
    for (segment, ledger) in copy.segments.iter().zip(ledgers) {
        others.retain(|file| ![&segment.data_file, &segment.keys_file].contains(&file));
        causes.extend(ledger.keys.clone());
        match ledger.lost() {
            Some(_) => lost.push(segment.id),
            None => causes.extend(ledger.records.clone()),
        }
    }
    let mut disk = harness.disk.clone();
    let foreign = harness.dir.join("notes");
    set_content(&mut disk.inner, &foreign, &[]);
    others.push(foreign);
    let survey = inspect::survey(&disk, &harness.dir, &copy.manifest);
    let survey = survey.map_err(failed)?;
    check_reports("surveyed-damage", &survey.damage, &causes)?;
    same("surveyed-as-whole", survey.is_whole(), causes.is_empty())?;
    let keys = lost.is_empty().then_some(harness.model.state.key_count);
    same("survey", &survey, &Survey { keys, lost, incoherent: None, others, ..survey.clone() })?;
    Ok(survey)
}

/// A replacement writes nothing, so it fails wherever a start would have to repair a file.
fn check_replacement(drill: &mut Drill, copy: &Checkpointed, ledgers: &[Ledger]) -> Checked {
    let mut store = copy.harness.store.clone();
    let mut disk = copy.harness.disk.clone();
    let without_keys = ledgers.iter().find(|ledger| ledger.keys.is_some());
    let mut needs_write = without_keys.is_some();
    needs_write |= copy.segments.iter().any(|segment| is_short(copy, segment));
    if let Some(last) = copy.segments.last().filter(|_| !needs_write && drill.one_in(4)) {
        let file = drill.pick(&[&last.data_file, &last.keys_file]);
        let longer = [&content(&disk.inner, file).unwrap_or_default()[..], b"+"].concat();
        set_content(&mut disk.inner, file, &longer);
        needs_write = true;
    }
    let replaced = store.replace(&copy.manifest, &disk);
    let agree = match without_keys.filter(|ledger| ledger.lost().is_some()) {
        Some(ledger) => replaced.as_ref().is_err_and(|error| names_loss(error, ledger)),
        None if needs_write => matches!(replaced, Err(OpenError::Disk(_))),
        None => replaced.is_ok(),
    };
    require_of(agree, "replacement", &replaced)
}

/// Returns whether the store could start.
fn start(drill: &mut Drill, copy: &mut Checkpointed, ledgers: &[Ledger]) -> Result<bool, Breach> {
    let rebuilt = Vec::from_iter(ledgers.iter().filter_map(|it| Some(it.keys.as_ref()?.segment)));
    let short = copy.segments.iter().filter(|segment| is_short(copy, segment));
    let emptied = Vec::from_iter(short.map(|segment| segment.id));
    let harness = &mut copy.harness;
    let mut files = listing(harness);
    if let Some(&id) = drill.any(&rebuilt) {
        if drill.one_in(3) {
            leave_unfinished_keys_file(drill, harness, id);
        }
        let is_forged = copy.segments.iter().flat_map(|it| &it.blocks).any(|it| it.is_foreign);
        if !is_forged && drill.one_in(3) {
            drill.note(|| format!("the first read of the data of segment {id} goes wrong"));
            harness.disk.misread(&id.data_file(&harness.dir), 0);
        }
    }
    harness.disk.take_counts();
    let opened =
        Store::open(&mut harness.disk, &harness.dir, Some(&copy.manifest), harness.options);
    harness.disk.cancel_misread();
    let report = opened.map(|(store, report)| {
        harness.store = store;
        report
    });
    if let Some(ledger) = ledgers.iter().find(|ledger| ledger.lost().is_some()) {
        let agree = report.as_ref().is_err_and(|error| names_loss(error, ledger));
        return require_of(agree, "loss-at-start", &report).map(|()| false);
    }
    let report = report.map_err(failed)?;
    same("repairs-at-start", &report, &Opened { rebuilt, emptied, ..report })?;
    require(harness.disk.inner.is_clean(), "start-is-durable", || {
        "a start leaves changes that are not synced".to_owned()
    })?;
    files.extend(copy.segments.iter().flat_map(|it| [it.data_file.clone(), it.keys_file.clone()]));
    require_of(
        listing(harness).iter().all(|it| files.contains(it)),
        "start-leaves-no-file",
        &report,
    )?;
    if report.rebuilt.is_empty() {
        // A start needs no values.
        check_one_pass(harness, copy.segments.iter().map(|it| it.fields.keys.len).sum())?;
    }
    Ok(true)
}

fn is_short(copy: &Checkpointed, segment: &Segment) -> bool {
    copy.harness.disk.len(&segment.data_file).unwrap_or(0) < segment.fields.data.len
}

fn names_loss(error: &OpenError, ledger: &Ledger) -> bool {
    let &OpenError::Lost { segment, data_at, .. } = error else { return false };
    ledger.lost().is_some_and(|it| (it.segment, it.offset) == (segment, data_at))
}
