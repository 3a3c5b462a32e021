//! Draws a line between two labelled axes, as SVG.

use maud::{Markup, html};
use quorate_base::counts::count;

/// The size of the area within the axes, whose upper left corner is the origin of the drawing.
const WIDTH: f64 = 620.0;
const HEIGHT: f64 = 160.0;
/// That area with room for the labels.
const VIEW_BOX: &str = "-76 -12 730 216";
/// More would crowd the labels of the shorter axis.
const MAX_STEPS: f64 = 5.0;

/// Both axes begin at zero.
pub(super) fn render(x_label: &str, y_label: &str, points: &[(f64, f64)]) -> Markup {
    let across = Axis::of(points.iter().map(|point| point.0));
    let up = Axis::of(points.iter().map(|point| point.1));
    let x_of = |value: f64| format!("{:.1}", WIDTH * value / across.end());
    let y_of = |value: f64| format!("{:.1}", HEIGHT * (1.0 - value / up.end()));
    html! {
        svg viewBox=(VIEW_BOX) style="max-width:46rem" font-size="12" fill="currentColor"
            text-anchor="middle" role="img" aria-label={ (y_label) " over " (x_label) } {
            text x=(WIDTH / 2.0) y=(HEIGHT) dy="38" { (x_label) }
            text transform="rotate(-90)" x=(-HEIGHT / 2.0) y="-62" { (y_label) }
            path d={ "M0 0V" (HEIGHT) "H" (WIDTH) } fill="none" stroke="gray" {}
            @for tick in across.ticks() {
                path d={ "M" (x_of(tick as f64)) " " (HEIGHT) "v5" } stroke="gray" {}
                text x=(x_of(tick as f64)) y=(HEIGHT) dy="19" { (count(tick)) }
            }
            @for tick in up.ticks() {
                path d={ "M-5 " (y_of(tick as f64)) "H" (WIDTH) } stroke="#8884" {}
                text x="-9" y=(y_of(tick as f64)) dy="4" text-anchor="end" { (count(tick)) }
            }
            polyline fill="none" stroke="#0072b2" stroke-width="2"
                points={ @for (x, y) in points { (x_of(*x)) "," (y_of(*y)) " " } } {}
        }
    }
}

struct Axis {
    /// 1, 2 or 5 times a power of ten.
    step: u64,
    steps: u64,
}

impl Axis {
    fn of(values: impl Iterator<Item = f64>) -> Axis {
        let largest = values.fold(1.0, f64::max);
        let powers = (0..u64::MAX.ilog10()).map(|exponent| 10_u64.pow(exponent));
        let mut round = powers.flat_map(|power| [power, 2 * power, 5 * power]);
        let step = round.find(|step| *step as f64 * MAX_STEPS >= largest).unwrap_or(u64::MAX);
        Axis { step, steps: (largest / step as f64).ceil().min(MAX_STEPS) as u64 }
    }

    fn end(&self) -> f64 {
        self.step as f64 * self.steps as f64
    }

    fn ticks(&self) -> impl Iterator<Item = u64> {
        (0..=self.steps).map(|number| number.saturating_mul(self.step))
    }
}
